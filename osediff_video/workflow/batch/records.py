"""Decide what an existing target is: finished work, an outdated or edited result, or somebody else's file."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from image_core.upscalers.interface import Upscaler
from osediff_video.files.suffixes import PIPE
from osediff_video.files.target import name_edited
from osediff_video.job.edits import Origin, keep_edits, must_keep, recognise_image, recognise_video
from osediff_video.job.finished import UNKNOWN_SETTINGS
from osediff_video.job.made_images import ANY_SETTINGS, find_made_image, record_image
from osediff_video.workflow.batch.image_settings import settings_of
from osediff_video.workflow.batch.task import MADE_EARLIER, Outcome, State, Task


class Earlier(NamedTuple):
    """Describe an existing result.

    state: what the task is unless it overwrites; a finished one stays so. reason: continues "The file ...".
    is_edited: it will be moved aside. notes: on a finished one.
    """

    target: Path
    state: State
    reason: str = ""
    is_edited: bool = False
    notes: tuple[str, ...] = ()


class Records:
    """Remember only enough to recognise an edit. Subclasses know which results are finished."""

    def find(self, task: Task, load: Callable[[], Upscaler]) -> Earlier | None:  # noqa: ARG002 - for subclasses
        """Return the earlier result; None leaves an existing target to the job. load: returns the task's model."""
        if not (task.overwrite and task.place != PIPE and os.path.lexists(task.place)):
            return None
        return Earlier(task.target, "failed", is_edited=must_keep(self.recognise(task), task.is_named))

    def recognise(self, task: Task) -> Origin:
        """Return what stands at the target of a task. Raises OSError."""
        return recognise_image(task.target) if task.is_image and task.target.is_file() else recognise_video(task.place)

    def keep_edits(self, task: Task, target: Path) -> list[str]:
        """Do as the function `keep_edits`, with what these records know."""
        return keep_edits(target, lambda _: self.recognise(task), task.is_named)

    def add(self, outcome: Outcome, written: Path, load: Callable[[], Upscaler]) -> None:  # noqa: ARG002 - as above
        """Remember a result. written: where it is now; an image takes its place afterwards. Raises OSError."""
        if outcome.task.is_image:
            record_image(outcome.task.target, written)


class UserRecords(Records):
    """Remember results in the user's state folder, so that nothing is added to the output.

    trusts_dates: an unrecorded image that is newer than its source is finished, as `watch` once left them.
    """

    def __init__(self, trusts_dates: bool = False) -> None:
        self.trusts_dates = trusts_dates

    def find(self, task: Task, load: Callable[[], Upscaler]) -> Earlier | None:
        target = task.target
        if task.overwrite or not (task.is_image and target.is_file()):
            return super().find(task, load)
        if (recorded := find_made_image(task.source, target)) is not None:
            if hash_settings(task, load()) in recorded:
                return Earlier(target, MADE_EARLIER)
            if ANY_SETTINGS in recorded:
                return Earlier(target, MADE_EARLIER, notes=(UNKNOWN_SETTINGS,))
            return Earlier(target, "failed", "already exists, made of another source or with other settings")
        if self.trusts_dates and target.stat().st_mtime >= task.source.stat().st_mtime:
            return Earlier(target, MADE_EARLIER)
        return None

    def add(self, outcome: Outcome, written: Path, load: Callable[[], Upscaler]) -> None:
        task = outcome.task
        if task.is_image:
            record_image(task.target, written, task.source, hash_settings(task, load()))


def hash_settings(task: Task, model: Upscaler) -> str:
    return settings_of(model, task.video.size, task.video.record, task.video.from_preset)


def describe_replacement(earlier: Earlier) -> str:
    """Return what happens to an earlier result, for the plan."""
    if earlier.is_edited:
        return f"replaces {earlier.target.name}, and keeps the present file as {name_edited(earlier.target).name}"
    return f"replaces {earlier.target.name}" + (f", which {earlier.reason}" if earlier.reason else "")
