"""Tell a runner what an existing target is to a task."""

import os
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import NamedTuple

from image_core.upscalers.interface import Upscaler
from osediff_video.files.suffixes import PIPE
from osediff_video.files.target import name_edited
from osediff_video.job.ending import confirm_result, recognise
from osediff_video.job.result_record import ResultRecord
from osediff_video.job.result_store import find_record
from osediff_video.workflow.batch.task import MADE_EARLIER, Outcome, State, Task


class Earlier(NamedTuple):
    """Describe an existing target.

    state: what the task is unless it overwrites; a finished one stays so, and a planned one overwrites anyway.
    reason: continues "The file ...". is_kept: it will be moved aside.
    """

    target: Path
    state: State
    reason: str = ""
    is_kept: bool = False
    record: ResultRecord | None = None


class Records:
    """Look for earlier results where every job does. `restore` also has those of its output folder."""

    def find(self, task: Task, load: Callable[[], Upscaler]) -> Earlier | None:
        """Return what is at the target; None leaves that to the job. load: returns the task's model."""
        if task.place == PIPE or not os.path.lexists(task.place):
            return None
        if task.overwrite:
            return Earlier(task.target, "failed", is_kept=will_be_kept(task.place))
        record = find_record(task.target, [task.source]) if task.is_image else None  # a video's needs its plan
        if record is None:
            return None
        from osediff_video.run.image import is_image_finished

        if is_image_finished(record, task.order, load(), task.as_published):
            return Earlier(task.target, MADE_EARLIER, record=record)
        return Earlier(task.target, "planned")

    def confirm(self, task: Task, record: ResultRecord) -> tuple[str, ...]:
        """Do as `confirm_result` for what `find` has returned as finished."""
        return confirm_result(record, task.order)

    def complete(self, planned: Outcome, record: ResultRecord, written: Path, notes: Sequence[str]) -> ResultRecord:  # noqa: ARG002
        """Return the record of a new result as it is to be stored; see `CompleteRecord`."""
        return record


def will_be_kept(target: Path) -> bool:
    """Return whether `overwrite` will probably move a file aside. Raises MediaError or OSError."""
    return target.exists() and recognise(target, exact=False) not in ("empty", "result")


def describe_replacement(earlier: Earlier) -> str:
    """Return what happens to an earlier result, for the plan."""
    if earlier.is_kept:
        return f"replaces {earlier.target.name}, and keeps the present file as {name_edited(earlier.target).name}"
    return f"replaces {earlier.target.name}" + (f", which {earlier.reason}" if earlier.reason else "")
