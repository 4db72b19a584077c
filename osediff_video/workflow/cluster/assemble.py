"""Put the segments that several processes made together to the result."""

import time
from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

from image_core.errors import OutputError
from osediff_video.files.suffixes import split_pattern
from osediff_video.job.awake import staying_awake
from osediff_video.job.begin import as_begun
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
    folder = job_folder(target)
    first_pass = read_first_pass(folder)
    earlier = find_record(target)
    if earlier and (first_pass is None or (not overwrite and holds_job_of(folder, earlier))):
        remove_remains(earlier, target)  # a kill may have come after the rename
        return recall_result(target, earlier)
    if first_pass is None:
        raise OutputError(f"{folder}: holds no planned job; run osediff-video plan, and upscale with --segments, first")
    source = source or first_pass.order.source
    is_outdated = earlier is not None and earlier.compare([source], has_settings=False) == "outdated"
    order = replace(first_pass.order, source=source, overwrite=overwrite or is_outdated)
    plan = plan_video(as_begun(order), thorough=True)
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
