"""Split a job so that any machine can encode any segment bit-identically, and encode a range of its segments."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path

from image_core.errors import OutputError
from image_core.upscalers.interface import Upscaler
from osediff_video.chain import build_pipeline
from osediff_video.files.suffixes import PIPE
from osediff_video.job.awake import staying_awake
from osediff_video.job.begin import as_begun
from osediff_video.job.finalize import count
from osediff_video.job.first_pass import write_first_pass
from osediff_video.job.folder import Job
from osediff_video.job.manifest import build_manifest
from osediff_video.job.other_container import take_over
from osediff_video.job.resume import choose_job_model, running_job
from osediff_video.job.stopwatch import Stopwatch
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan, plan_video
from osediff_video.run.look_ahead import run_first_pass
from osediff_video.run.segments import make_segments
from osediff_video.types.progress import Progress


@dataclass(frozen=True)
class Planned:
    """Describe a job whose segments can be made anywhere. segments: how many. finished: of them, by earlier runs."""

    target: Path
    folder: Path
    frames: int
    segments: int
    finished: int


@dataclass(frozen=True)
class SegmentRange:
    """Report the segments that were made. frames: in them. resumed: of those, by earlier runs."""

    folder: Path
    segments: range
    frames: int
    resumed: int
    elapsed_s: float


def plan_job(
    order: Order,
    upscaler: Upscaler,
    *,
    room: bool = True,
    planned: Callable[[VideoPlan], None] = lambda _: None,
) -> Planned:
    """Plan a video and record it in the job's folder, with what reading it once finds. Raises as `run_video`."""
    order = as_begun(order)
    plan = plan_video(order, room=room)
    if PIPE in (plan.path, plan.target):
        raise OutputError("segments made by several processes need a file as input and as output, not a pipe")
    planned(plan)
    with open_job(plan, upscaler) as (plan, upscaler, job):
        order = replace(order, source=order.source.absolute(), target=plan.target, encoding=plan.encoding)
        if job.first_pass is None:
            first_pass = run_first_pass(build_pipeline(plan, upscaler, job), order)
            job.begin()
            write_first_pass(job.folder, first_pass)
            job.first_pass = first_pass
        return Planned(plan.target, job.folder, job.first_pass.frames, job.first_pass.count, len(job.segments))


def make_range(
    order: Order,
    upscaler: Upscaler,
    segments: range,
    *,
    mixed: bool = False,
    progress: Callable[[Progress], None] = lambda _: None,
    planned: Callable[[VideoPlan], None] = lambda _: None,
) -> SegmentRange:
    """Make those of `segments` that are missing. The job must have been planned by `plan_job` with the same settings.

    mixed: what computes may differ from what planned it, and bits with it. Raises as `run_video`.
    """
    plan = plan_video(as_begun(order), room=False)
    planned(plan)
    with (
        staying_awake(upscaler.report),
        Stopwatch() as watch,
        open_job(plan, upscaler, segments, mixed) as (plan, upscaler, job),
    ):
        assert job.first_pass is not None
        total = plan.output_frames(sum(map(job.first_pass.length, segments)))
        resumed = count(job.segments)

        def report(frames: int) -> None:
            progress(Progress(count(job.segments) + frames, total, watch.read(), resumed))

        make_segments(plan, upscaler, job, report)
        return SegmentRange(job.folder, segments, count(job.segments), resumed, watch.read())


@contextmanager
def open_job(
    plan: VideoPlan, upscaler: Upscaler, segments: range | None = None, mixed: bool = False
) -> Iterator[tuple[VideoPlan, Upscaler, Job]]:
    """Hold a whole job, or some segments of a planned one. Yields the plan and the model that it began with."""
    upscaler = choose_job_model(plan, upscaler)
    manifest = build_manifest(plan, upscaler)
    restart = plan.restart and segments is None  # other processes may be working on the other segments
    if segments is None and not restart:
        take_over(plan.target, plan.sources, manifest, upgraded=False)
    with (
        Job(plan.target, plan.sources, manifest, restart=restart, indices=segments, mixed=mixed) as job,
        running_job(plan, upscaler, job) as (plan, upscaler),
    ):
        yield plan, upscaler, job
        job.check_sources()
