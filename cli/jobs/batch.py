"""Connect a command to the library's batch runner: its settings, its model, and the command for one of its files."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any

import click
from click.core import ParameterSource

from image_core.device.own_process import setting_up
from osediff_video.options.quoting import join_arguments
from osediff_video.workflow.batch.task import Outcome, Task

if TYPE_CHECKING:
    from osediff_video.workflow.batch.models import ModelCache
    from osediff_video.workflow.batch.runner import Runner

LOADING = ("model", "device", "precision", "engine")


def create_models(values: dict[str, Any]) -> "ModelCache":
    with setting_up():
        from osediff_video.workflow.batch.models import ModelCache

    return ModelCache(values["device"], values["precision"], values["engine"], loading=setting_up)


def select_tasks(runner: "Runner", tasks: Sequence[Task]) -> list[Task]:
    """Return the tasks that need work. Raises what refuses the only task, before any event is printed."""
    if len(tasks) == 1 and (checked := runner.check(tasks[0])).error:
        raise_failure(checked)
    return runner.select(tasks)


def raise_failure(outcome: Outcome) -> None:
    """Raise the error of a command's only file, as one that `cli.main` prints in a line."""
    from image_core.errors import OseDiffError

    if isinstance(outcome.error, OseDiffError | MemoryError):
        raise outcome.error
    raise OseDiffError(outcome.reason) from outcome.error


def explain_failure(outcome: Outcome) -> str:
    """Return the reason, and the command that replaces only this result if that is what it takes."""
    if not outcome.is_blocked:
        return outcome.reason
    task = outcome.task
    words = ["osediff-video", "image" if task.is_image else "upscale", str(task.source), "-o", str(task.target)]
    return f"{outcome.reason}; to replace it: {join_arguments([*words, *list_typed_options(task), '--overwrite'])}"


def list_typed_options(task: Task) -> list[str]:
    """Return those options of the running command that shape the task's result."""
    from osediff_video.workflow.restore.settings import SPECS, list_words

    ctx = click.get_current_context()
    values = vars(task.options) | vars(task.video) | vars(task.encoding)
    words = ["--preset-file", ctx.meta["preset"][0]] if "preset" in ctx.meta else []
    for typed in (name for name in ctx.params if ctx.get_parameter_source(name) == ParameterSource.COMMANDLINE):
        name = "options" if typed == "encoder_options" else typed
        if name in LOADING:
            words += [f"--{name}", ctx.params[name]]
        elif name in SPECS and (SPECS[name].images or not task.is_image):
            words += list_words(name, values[name])
    return words + ["--as-published"] * bool(task.as_published)
