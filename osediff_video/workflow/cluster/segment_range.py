"""Encode a range of the segments of a planned job, while other processes encode the rest."""

from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from image_core.upscalers.interface import Upscaler
from osediff_video.job.awake import staying_awake
from osediff_video.job.begin import as_begun
from osediff_video.job.finalize import count
from osediff_video.job.folder import Job
from osediff_video.job.manifest import build_manifest
from osediff_video.job.resume import choose_job_model, running_job
from osediff_video.job.stopwatch import Stopwatch
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan, plan_video
from osediff_video.run.segments import make_segments
from osediff_video.types.progress import Progress


@dataclass(frozen=True)
class SegmentRange:
    """Report the segments that were made. frames: in them. resumed: of those, by earlier runs."""

    folder: Path
    segments: range
    frames: int
    resumed: int
    elapsed_s: float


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

    mixed: what computes may differ from what planned it, and bits with it. Raises as `upscale_video`.
    """
    plan = plan_video(as_begun(order), room=False)
    planned(plan)
    with staying_awake(upscaler.report):
        return make_planned(plan, upscaler, segments, mixed=mixed, progress=progress)


def make_planned(
    plan: VideoPlan,
    upscaler: Upscaler,
    segments: range,
    *,
    mixed: bool = False,
    progress: Callable[[Progress], None] = lambda _: None,
) -> SegmentRange:
    """Make segments as `make_range` does. Raises as `upscale_video`."""
    upscaler = choose_job_model(plan, upscaler)
    with (
        Stopwatch() as watch,
        Job(plan.target, plan.sources, build_manifest(plan, upscaler), indices=segments, mixed=mixed) as job,
        running_job(plan, upscaler, job) as (plan, upscaler),
    ):
        assert job.first_pass is not None
        total = plan.output_frames(sum(map(job.first_pass.length, segments)))
        resumed = count(job.segments)

        def report(frames: int) -> None:
            progress(Progress(count(job.segments) + frames, total, watch.read(), resumed))

        make_segments(plan, upscaler, job, report)
        job.check_sources()
        return SegmentRange(job.folder, segments, count(job.segments), resumed, watch.read())
