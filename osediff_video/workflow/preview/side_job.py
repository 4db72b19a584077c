"""Run a job without a model as one step of other work."""

from image_core.reporting.activity import doing, get_activity, listening
from image_core.upscalers.lanczos import Lanczos
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan
from osediff_video.run.video import Result, require_verified, run_plan, run_video
from osediff_video.types.progress import Progress


def run_side_job(text: str, job: Order | VideoPlan) -> Result:
    """Show a whole job as one activity with its percentage. Raises as `run_video`."""
    activity = get_activity()

    def report(state: Progress) -> None:
        if state.total:
            activity.set(f"{text} ({min(1, state.frames / state.total):.0%})")

    def repeat(step: str) -> None:
        if step:
            activity.poll()

    with doing(text), listening(repeat):
        if isinstance(job, Order):
            return require_verified(run_video(job, lambda _: Lanczos(), progress=report))
        return require_verified(run_plan(job, Lanczos(), report))
