"""Decide what an existing target is: finished work, an outdated or edited result, or somebody else's file."""

import os
from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple

from image_core.upscalers.interface import Upscaler
from osediff_video.job.finished import is_edited
from osediff_video.suffixes import PIPE, split_pattern
from osediff_video.workflow.batch.naming import add_number
from osediff_video.workflow.batch.task import Outcome, State, Task
from osediff_video.workflow.made_images import find_made_image, is_edited_image, record_image, settings_of


class Earlier(NamedTuple):
    """Describe an existing result.

    state: what the task is unless it overwrites; a finished one stays so. reason: continues "The file ...".
    """

    target: Path
    state: State
    reason: str = ""
    is_edited: bool = False


class Records:
    """Remember nothing beyond what the job of a video records. Subclasses know more."""

    def find(self, task: Task, load: Callable[[], Upscaler]) -> Earlier | None:  # noqa: ARG002 - for subclasses
        """Return the earlier result; None leaves an existing target to the job. load: returns the task's model."""
        if not (task.overwrite and task.place != PIPE and os.path.lexists(task.place)):
            return None
        return Earlier(task.target, "failed", is_edited=self.is_edited(task))

    def is_edited(self, task: Task) -> bool:  # noqa: ARG002 - for subclasses
        """Return whether the target may hold a user's edits. It is asked right before the target is replaced."""
        return False

    def add(self, outcome: Outcome, written: Path, load: Callable[[], Upscaler]) -> None:
        """Remember a result. written: where it is now; an image takes its place afterwards. Raises OSError."""


class UserRecords(Records):
    """Remember results in the user's state folder, so that nothing is added to the output.

    resumes: a finished image counts, and is not refused as an existing target.
    trusts_dates: an unrecorded image that is newer than its source is finished, as `watch` once left them.
    """

    def __init__(self, resumes: bool = True, trusts_dates: bool = False) -> None:
        self.resumes = resumes
        self.trusts_dates = trusts_dates

    def find(self, task: Task, load: Callable[[], Upscaler]) -> Earlier | None:
        target = task.target
        if task.overwrite or not (self.resumes and task.is_image and target.is_file()):
            return super().find(task, load)
        if (recorded := find_made_image(task.source, target)) is not None:
            if recorded & set(hash_settings(task, load())):
                return Earlier(target, "finished")
            return Earlier(target, "failed", "already exists, made of another source or with other settings")
        if self.trusts_dates and target.stat().st_mtime >= task.source.stat().st_mtime:
            return Earlier(target, "finished")
        return None

    def is_edited(self, task: Task) -> bool:
        if task.is_image:
            return task.target.is_file() and is_edited_image(task.target)
        return is_edited(task.place)

    def add(self, outcome: Outcome, written: Path, load: Callable[[], Upscaler]) -> None:
        task = outcome.task
        if task.is_image:
            record_image(task.source, task.target, written, hash_settings(task, load())[0])


def hash_settings(task: Task, model: Upscaler) -> list[str]:
    return settings_of(model, task.video.size, task.video.record, task.video.from_preset)


def name_edited(target: Path) -> Path:
    """Return the free name under which an edited result is kept: a (edited).jpg."""
    target = split_pattern(target)[0]
    name = f"{target.name} (edited)" if target.is_dir() else f"{target.stem} (edited){target.suffix}"
    return add_number(target.with_name(name), os.path.lexists)


def keep_edits(task: Task, records: Records) -> list[str]:
    """Move an edited result aside before it is replaced, and return a note on that. Raises OSError."""
    target = task.place
    if not (task.overwrite and target.exists() and not target.is_symlink() and records.is_edited(task)):
        return []
    return [f"the edited result is kept as {target.rename(name_edited(target)).name}"]


def describe_replacement(earlier: Earlier) -> str:
    """Return what happens to an earlier result, for the plan."""
    if earlier.is_edited:
        return f"replaces {earlier.target.name}, and keeps your edited copy as {name_edited(earlier.target).name}"
    return f"replaces {earlier.target.name}" + (f", which {earlier.reason}" if earlier.reason else "")
