"""Run a job without a model as one step of other work."""

from dataclasses import replace

from image_core.reporting.activity import doing, get_activity, listening
from image_core.upscalers.lanczos import Lanczos
from osediff_video.job.begin import plan_run
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan
from osediff_video.run.video import Result, require_verified, run_plan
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
        plan = without_side_files(plan_run(job)[0]) if isinstance(job, Order) else job
        return require_verified(run_plan(plan, Lanczos(), report))


def without_side_files(plan: VideoPlan) -> VideoPlan:
    """Return the plan of a result that is only looked at, which saves a pass over the source."""
    streams = tuple(stream for stream in plan.streams if stream.action != "extract")
    return replace(plan, streams=streams, copies_companions=False)
