"""Tell which of the user's options follow a suggestion that was made for the file."""

from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from typing import Any

from image_core.errors import OseDiffError
from osediff_video.workflow.batch.task import Task
from osediff_video.workflow.inspect.film.advice import ADVICE
from osediff_video.workflow.restore.settings import MODEL, MODEL_FLAG, SPECS, Settings
from osediff_video.workflow.restore.suggestions import CARTOON_MODEL
from osediff_video.workflow.restore.videos import choose_for_video

SUGGESTED_FOR_VIDEOS = frozenset(
    {*ADVICE, "aspect", "restore_color", "brightness", "white_balance", "faces", "crop", "interpolate"}
)


def list_video_hints(task: Task, asked: Settings) -> list[str]:
    """Return what is suggested for a video without the options that may follow a suggestion."""
    values = {name: value for name, value in asked.values.items() if name not in SUGGESTED_FOR_VIDEOS}
    if len(values) == len(asked.values) and asked.model != CARTOON_MODEL:
        return []
    with suppress(OseDiffError):  # the result counts without them
        if choice := choose_for_video(task.source, task.target, replace(asked, values=values), restart=True):
            return [hint for hint, _ in choice.suggestions]
    return []


def select_followed(hints: Iterable[str], asked: Settings) -> tuple[tuple[str, Any], ...]:
    """Return the names and values of the options that follow a hint. hints: such as "--aspect 16:9"."""
    suggested = {}
    for hint in hints:
        flag, _, word = hint.partition(" ")
        suggested[flag] = word or True
    followed: list[tuple[str, Any]] = []
    if asked.model and suggested.get(MODEL_FLAG) == asked.model:
        followed.append((MODEL, asked.model))
    for name, value in asked.values.items():
        spec = SPECS[name]
        with suppress(ValueError):  # a value such as a model's path, which no hint has
            if spec.flag in suggested and spec.parse(value) == spec.parse(suggested[spec.flag]):
                followed.append((name, value))
    return tuple(followed)
