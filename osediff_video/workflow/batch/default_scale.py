"""Give a task whose scale nobody has set the factor and the name that suit its source."""

from collections.abc import Callable
from dataclasses import replace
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
    named = name(task)
    if named.is_image or named.skip or (scale := choose_scale(named.order)) == task.options.scale:
        return named
    return name(replace(task, options=replace(task.options, scale=scale)))


def fit_named_task(task: Task, output: Path | None) -> Task:
    """Do as `fit_task` for a task that has its target. output: as the user named it, which is kept."""
    before, label, after = task.target.name.rpartition(f"_x{task.options.scale:g}")

    def rename(fitted: Task) -> Task:
        if task.target == output or not label:
            return fitted
        return replace(fitted, target=task.target.with_name(f"{before}_x{fitted.options.scale:g}{after}"))

    return fit_task(task, rename)
