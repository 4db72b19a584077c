"""Plan a job and run its first pass, so that any machine can encode any segment bit-identically."""

from collections.abc import Callable
from dataclasses import dataclass, replace
from pathlib import Path

from image_core.errors import OutputError
from image_core.options.controls import Controls
from image_core.upscalers.interface import Upscaler
from osediff_video.chain import build_pipeline
from osediff_video.color.curves import Curves
from osediff_video.files.suffixes import PIPE
from osediff_video.job.begin import as_begun
from osediff_video.job.first_pass import FirstPass, write_first_pass
from osediff_video.job.folder import Job
from osediff_video.job.manifest import build_manifest
from osediff_video.job.other_container import take_over
from osediff_video.job.resume import choose_job_model, running_job
from osediff_video.pipeline.pipeline import Pipeline
from osediff_video.planning.order import Order
from osediff_video.planning.plan import VideoPlan, plan_video
from osediff_video.sources.bookmarks import Bookmarks


def run_first_pass(pipeline: Pipeline, order: Order) -> FirstPass:
    """Read the video once, without the stages, for what its segments need. Raises as reading does."""
    plan, length = pipeline.plan, pipeline.plan.segment_frames
    bookmarks = Bookmarks(length, pipeline.lead_frames)
    count, cuts, damage = 0, list[int](), dict[int, Controls | None]()
    curves: dict[int, Curves | None] = {}
    for frame in pipeline.analysis.frames(0, 0, bookmarks, on_cut=cuts.append):
        count, damage[frame.index // length] = frame.index + 1, frame.damage
        curves[frame.index // length] = frame.side.get(Curves)
    marks = tuple(bookmarks.take(first) for first in range(0, count, length))
    faults, jumps = plan.source.faults, tuple(plan.source.jumps)
    return FirstPass(
        order, count, length, marks, tuple(cuts), faults, jumps, tuple(damage.values()), tuple(curves.values())
    )


@dataclass(frozen=True)
class Planned:
    """Describe a job whose segments can be made anywhere. segments: how many. finished: of them, by earlier runs."""

    target: Path
    folder: Path
    frames: int
    segments: int
    finished: int


def plan_job(
    order: Order,
    upscaler: Upscaler,
    *,
    room: bool = True,
    planned: Callable[[VideoPlan], None] = lambda _: None,
) -> Planned:
    """Plan a video and record it in the job's folder, with what reading it once finds. Raises as `upscale_video`."""
    order = as_begun(order)
    plan = plan_video(order, room=room)
    if PIPE in (plan.path, plan.target):
        raise OutputError("segments made by several processes need a file as input and as output, not a pipe")
    planned(plan)
    upscaler = choose_job_model(plan, upscaler)
    manifest = build_manifest(plan, upscaler)
    if not plan.restart:
        take_over(plan.target, plan.sources, manifest, upgraded=False)
    with (
        Job(plan.target, plan.sources, manifest, restart=plan.restart) as job,
        running_job(plan, upscaler, job) as (plan, upscaler),
    ):
        order = replace(order, source=order.source.absolute(), target=plan.target, encoding=plan.encoding)
        if job.first_pass is None:
            first_pass = run_first_pass(build_pipeline(plan, upscaler, job), order)
            job.begin()
            write_first_pass(job.folder, first_pass)
            job.first_pass = first_pass
        return Planned(plan.target, job.folder, job.first_pass.frames, job.first_pass.count, len(job.segments))
