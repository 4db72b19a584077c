"""Run a job without a model as one step of other work."""

from image_core.reporting.activity import doing, get_activity, listening
from image_core.upscalers.lanczos import Lanczos
from osediff_video.job.edits import KeepEdits, keep_edits
from osediff_video.job.finished import Finished
from osediff_video.planning.plan import VideoPlan
from osediff_video.run.video import Result, upscale_planned
from osediff_video.types.progress import Progress


def run_side_job(text: str, plan: VideoPlan, finished: Finished | None = None, keep: KeepEdits = keep_edits) -> Result:
    """Show a whole job as one activity with its percentage. Raises as `upscale_planned`."""
    activity = get_activity()

    def report(state: Progress) -> None:
        if state.total:
            activity.set(f"{text} ({min(1, state.frames / state.total):.0%})")

    def repeat(step: str) -> None:
        if step:
            activity.poll()

    with doing(text), listening(repeat):
        return upscale_planned(plan, Lanczos(), finished, progress=report, keep=keep)
