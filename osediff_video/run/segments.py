"""Encode the segments that a job lacks."""

from collections.abc import Callable
from contextlib import closing

from image_core.errors import OutputError
from image_core.reporting.activity import announce, doing
from image_core.upscalers.interface import Upscaler
from osediff_video.chain import build_pipeline
from osediff_video.job.encoder_pace import could_use_hardware, with_encoder_hint
from osediff_video.job.folder import Job
from osediff_video.planning.plan import VideoPlan
from osediff_video.run.encode import write_segments
from osediff_video.run.processes.pool import share_segments
from osediff_video.sources.bookmarks import Bookmarks

MOST_ATTEMPTS = 3
"""How often segments are made before a disk that gives back something else is given up."""
FIRST_FRAMES = "upscaling the first frames"


def make_segments(plan: VideoPlan, upscaler: Upscaler, job: Job, report: Callable[[int], None]) -> None:
    """Encode the segments that the job lacks, again where the disk does not return what was written.

    report: called with the number of frames encoded after those of finished segments. Raises OutputError where that
    is so time and again.
    """
    has_begun = False

    def report_frames(frames: int) -> None:
        nonlocal has_begun
        if not has_begun:
            has_begun = True
            announce("")
        report(frames)

    for upgrade in job.notes:
        upscaler.report(f"note: {upgrade}")
    with doing(FIRST_FRAMES):
        fill_gaps(plan, upscaler, job, report_frames)


def fill_gaps(plan: VideoPlan, upscaler: Upscaler, job: Job, report: Callable[[int], None]) -> None:
    length, first_pass, pipeline = plan.segment_frames, job.first_pass, build_pipeline(plan, upscaler, job)
    for _ in range(MOST_ATTEMPTS):
        for first, after in () if share_segments(pipeline, upscaler, job, report) else job.gaps():
            begin, end = first * length, None if after is None else after * length
            if first_pass is None:
                bookmark = job.segments[first - 1].bookmark if first else None
            else:
                bookmark = first_pass.bookmarks[first]
            bookmarks = Bookmarks(length, pipeline.lead_frames, bookmark)
            with closing(pipeline.frames(begin, end, bookmarks, for_encoder=True)) as results:
                hints = could_use_hardware(plan, upscaler.is_on_gpu)
                frames = with_encoder_hint(results, upscaler.report) if hints else results
                write_segments(frames, job.folder, plan, bookmarks, report, job.add, job.begin)
        damaged = job.drop_damaged()
        if damaged is None:
            return
        upscaler.report(f"segment {damaged} does not match its hash: it is encoded again")
    raise OutputError(f"{job.folder}: finished segments are damaged each time they are read; check the disk")
