"""Check a task without writing anything."""

from collections.abc import Sequence

from osediff_video.files.target import check_image_target, check_parent
from osediff_video.job.begin import check_order
from osediff_video.types import Source
from osediff_video.workflow.batch.task import Task

Opened = tuple[Source, Sequence[str]]
"""What `open_source` returns."""


def check_task(task: Task) -> None:
    """Refuse a missing source, and a target that cannot or must not be written. Raises OseDiffError."""
    if task.is_image:
        check_image_target(task.source, task.target, task.overwrite)
        check_parent(task.target, task.creates_folder)
    else:
        check_order(task.order, task.creates_folder)
