"""Put the segments that several processes made together to the result."""

import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from image_core.errors import OutputError
from osediff_video.files.suffixes import split_pattern
from osediff_video.job.awake import staying_awake
from osediff_video.job.begin import as_begun, find_earlier
from osediff_video.job.ending import holds_job_of, remove_remains
from osediff_video.job.finalize import count
from osediff_video.job.first_pass import read_first_pass
from osediff_video.job.folder import Job, job_folder
from osediff_video.job.result_store import find_record
from osediff_video.job.resume import with_job_encoder
from osediff_video.planning.plan import plan_video
from osediff_video.run.video import Result, job_result, recall_result
from osediff_video.types.progress import Progress


def assemble_job(
    target: Path,
    *,
    source: Path | None = None,
    overwrite: bool = False,
    progress: Callable[[Progress], None] = lambda _: None,
) -> Result:
    """Put a planned job's segments together to `target`; it must have all of them.

    source: where the source lies here, if not where it was when the job was planned. Raises MediaError or OutputError.
    """
    started = time.monotonic()
    target, _ = split_pattern(target)
    first_pass = read_first_pass(job_folder(target))
    if first_pass is None:
        if finished := find_record(target):
            remove_remains(finished, target)
            return recall_result(target, finished)
        raise OutputError(
            f"{job_folder(target)}: holds no planned job; run osediff-video plan, and upscale with --segments, first"
        )
    order = replace(first_pass.order, source=source or first_pass.order.source, overwrite=overwrite)
    earlier = find_earlier(order)
    if earlier and holds_job_of(job_folder(target), earlier):  # a kill came after the rename
        remove_remains(earlier, target)
        return recall_result(target, earlier)
    plan = plan_video(as_begun(order))
    with staying_awake(), Job(plan.target, plan.sources, None) as job:
        assert job.first_pass is not None
        check_all_there(job.folder, job.gaps(), job.first_pass.count)
        plan = with_job_encoder(plan, job.manifest)
        return job_result(plan, job, count(job.segments), started, progress, None)


def check_all_there(folder: Path, gaps: list[tuple[int, int | None]], total: int) -> None:
    """Raise OutputError that names the segments that are missing or not as they were written."""
    if gaps:
        names = ", ".join(
            str(first) if after == first + 1 else f"{first}-{after - 1}" for first, after in gaps if after
        )
        raise OutputError(
            f"{folder}: of {total} segments these are missing or damaged: {names}; make them with upscale --segments"
        )
