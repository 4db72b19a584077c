"""Run several recipes in one command, one after the other, each free to start from those before it."""

import logging
import math
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import Any, NamedTuple

from image_core.errors import RecipeError
from train.loop import run
from train.migrations.adversarial import describe_removal
from train.preflight import check_lpips
from train.progress import ReportActivity, ReportStep
from train.settings.read import build_recipe, find_recipe, load_recipe
from train.settings.recipe import Recipe
from train.state import FREE, find_checkpoint, read_run, with_starts

log = logging.getLogger(__name__)

RUNS = Path("runs")


class Run(NamedTuple):
    """Name a run's folder, where its checkpoints and log lie; the runs that it starts from lie beside it.

    is_export_only: its stage is gone, and `recipe` only describes what to export.
    """

    recipe: Recipe
    folder: Path
    is_export_only: bool = False


def plan_runs(files: Sequence[Path], overrides: tuple[str, ...] = (), out: Path | None = None) -> list[Run]:
    """Read the recipes and say where each trains: in `runs/RECIPE`.

    overrides: for every recipe. out: the run folder of one recipe, or of several the folder in place of `runs`. Raises
    RecipeError for what no recipe may hold, for two of one name, and for a start that nothing has trained or will.
    """
    runs: list[Run] = []
    for file in files:
        planned = _plan_run(file, overrides, out, is_alone=len(files) == 1)
        folder = planned.folder
        earlier = {other.folder.name for other in runs}
        if folder.name in earlier:
            raise RecipeError(f"{file}: a second recipe of this name, and {folder} is one folder; rename one of them")
        if not find_checkpoint(folder):
            _check_starts(planned.recipe, folder, earlier)
        runs.append(planned)
    return runs


def _plan_run(file: Path, overrides: tuple[str, ...], out: Path | None, is_alone: bool) -> Run:
    """Read one recipe. If it does not exist but its run does, take the recipe from the run's checkpoint."""

    def choose_folder(name: str) -> Path:
        return out if out and is_alone else (out or RUNS) / name

    try:
        file = find_recipe(file)
    except RecipeError:
        folder = choose_folder(file.stem)
        checkpoint = find_checkpoint(folder)
        if checkpoint is None:
            raise
        content = read_run(checkpoint)
        if content["removed_recipe"]:
            return _plan_export(content, overrides, folder)
        log.error("note: there is no recipe %s; using the one stored in %s", file, checkpoint)
        tables = content["recipe"]
        del tables["data"]["licence"]  # it may be a shipped recipe's, which describes other files
        return Run(build_recipe(tables, overrides, f"{checkpoint}: recipe"), folder)
    return Run(load_recipe(file, overrides), choose_folder(file.stem))


def _plan_export(content: dict[str, Any], overrides: tuple[str, ...], folder: Path) -> Run:
    """Plan a run whose stage is gone. Raises RecipeError if it would have to train."""
    # the command that trained it may repeat settings that no longer exist
    free = tuple(override for override in overrides if override.partition("=")[0] in {*FREE, "loop.steps"})
    recipe = build_recipe(content["recipe"], free, f"{folder}: recipe")
    if content["step"] < recipe.loop.steps:
        raise RecipeError(f"{folder}: cannot resume: {describe_removal(folder, content['step'])}")
    return Run(recipe, folder, is_export_only=True)


def _check_starts(recipe: Recipe, folder: Path, earlier: set[str]) -> None:
    """Report missing runs now, not when the stages before are done."""
    start = with_starts(recipe, folder.parent).start
    for key, path in (("generator", Path(start.generator)), ("prior", Path(start.prior))):
        if path.parent == RUNS and path.name not in earlier and not find_checkpoint(path):
            raise RecipeError(
                f"{folder.name}: start.{key} is {path}, which is not trained; name its recipe before this one"
            )


def train_runs(
    runs: Sequence[Run], report: ReportStep, minutes: float = math.inf, activity: ReportActivity = lambda _: None
) -> Iterator[tuple[Run, int]]:
    """Train each to its end and yield it with the step reached. One that is at its end already takes no time.

    minutes: after so many, the run in progress stops at the end of a step, with a checkpoint, and is the last that is
    yielded. At least one step is done. Raises what `run` of train/loop.py raises.
    """
    deadline = time.monotonic() + 60 * minutes
    for later in runs[1:]:  # now, not after hours of the runs before
        if not find_checkpoint(later.folder):
            check_lpips(later.recipe.loss)
    for one in runs:
        step = run(one.recipe, one.folder, report, deadline, activity=activity)
        yield one, step
        if step < one.recipe.loop.steps:
            return
