"""Encode the segments that a job lacks."""

from collections.abc import Callable

from image_core.errors import OutputError
from image_core.reporting.activity import announce, doing
from image_core.upscalers.interface import Upscaler
from osediff_video.chain import build_pipeline
from osediff_video.job.folder import Job
from osediff_video.planning.plan import VideoPlan
from osediff_video.run.processes.pool import share_segments
from osediff_video.run.segment_loop import SegmentRun, find_bookmark, write_segments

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

    with doing(FIRST_FRAMES):
        pipeline = build_pipeline(plan, upscaler, job)
        for _ in range(MOST_ATTEMPTS):
            if not share_segments(pipeline, upscaler, job, report_frames):
                for first, after in job.gaps():
                    run = SegmentRun(first, after, find_bookmark(job, first), marks={})
                    write_segments(pipeline, run, job.folder, report_frames, job.add, job.begin)
            damaged = job.drop_damaged()
            if damaged is None:
                return
            upscaler.report(f"segment {damaged} does not match its hash: it is encoded again")
    raise OutputError(f"{job.folder}: finished segments are damaged each time they are read; check the disk")
