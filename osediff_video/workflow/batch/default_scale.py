"""Give a task whose scale nobody has set the factor and the name that suit its source."""

from collections.abc import Callable
from dataclasses import replace
from functools import cache
from pathlib import Path

from osediff_video.workflow.batch.task import Task


def fit_task(task: Task, name: Callable[[Task], Task]) -> Task:
    """Return the task with its target, and with a playable size if "scale" is among its `derived` options.

    name: returns a task with the target for its scale.
    """
    if "scale" not in task.derived:
        return name(task)

    from osediff_video.job.default_scale import choose_scale  # with PyAV, for which a refusal must not wait

    task = replace(task, derived=task.derived - {"scale"})

    @cache
    def name_at(scale: float) -> Task:
        return name(replace(task, options=replace(task.options, scale=scale)))

    named = name_at(task.options.scale)
    if named.is_image or named.skip:
        return named
    return name_at(choose_scale(task.options.scale, lambda scale: name_at(scale).order))


def fit_named_task(task: Task, output: Path | None) -> Task:
    """Do as `fit_task` for a task that has its target. output: as the user named it, which is kept."""
    before, label, after = task.target.name.rpartition(f"_x{task.options.scale:g}")

    def rename(fitted: Task) -> Task:
        if task.target == output or not label:
            return fitted
        return replace(fitted, target=task.target.with_name(f"{before}_x{fitted.options.scale:g}{after}"))

    return fit_task(task, rename)
