"""Write the recipe of a fine-tuning, with as many steps as fit into its time."""

import dataclasses
import math
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Any

import tomlkit

from image_core.errors import RecipeError
from image_core.storage.files import write_whole
from image_core.storage.text import read_text
from train.finetune.settings import Tables
from train.interrupts import TrainingInterrupted
from train.loop import run
from train.settings.read import SHIPPED, build
from train.settings.recipe import Recipe

HEADER = """\
# Written by `osediff-video finetune`. Paths are relative to the folder in which that ran.
# To train it with changes: osediff-video train RECIPE.toml --output FOLDER --export BUNDLE
"""

VALIDATIONS = 8
REPORTS = 24
WARMUP_STEPS = 20


class TrialEndedError(Exception):
    """End the trial steps without a checkpoint."""


def compose_recipe(template: str, tables: Tables) -> str:
    """Return a shipped recipe with other values. None removes a key."""
    text = read_text(SHIPPED / f"{template}.toml")
    document = tomlkit.parse(text[text.index("\nname = ") :])
    for name, keys in tables.items():
        if name not in document and all(value is None for value in keys.values()):
            continue
        table = document.setdefault(name, {})
        for key, value in keys.items():
            if value is None:
                table.pop(key, None)
            elif isinstance(value, dict):
                table[key] = tomlkit.inline_table()
                table[key].update(value)
            else:
                table[key] = value
    return HEADER + tomlkit.dumps(document)


def parse_recipe(text: str) -> Recipe:
    return build(Recipe, tomlkit.parse(text).unwrap(), "the recipe")


def write_recipe(path: Path, text: str) -> None:
    try:
        write_whole(path, text)
    except UnicodeEncodeError as error:
        raise RecipeError(f"{path}: a path is not valid Unicode, which a recipe cannot hold; rename it") from error


def list_settings(stored: dict[str, Any]) -> Tables:
    """Return the tables that make a shipped recipe the one of a checkpoint."""
    recipe = dataclasses.asdict(build(Recipe, stored, "the checkpoint's recipe"))
    usual = dataclasses.asdict(Recipe())
    tables = {name: keys for name, keys in recipe.items() if isinstance(keys, dict)}
    return {
        name: {key: None if value == usual[name][key] else value for key, value in keys.items()}
        for name, keys in tables.items()
    }


def with_steps(tables: Tables, steps: int, first_step: int = 0) -> Tables:
    """Return the settings with a schedule of so many steps, of which those before `first_step` are done."""
    every = math.ceil(steps / VALIDATIONS)
    schedule = {
        "steps": steps,
        "validate_every": every,
        "checkpoint_every": every,
        "log_every": math.ceil(steps / REPORTS),
    }
    if not first_step:
        schedule["warmup_steps"] = min(WARMUP_STEPS, steps // 10)
    return tables | {"loop": tables["loop"] | schedule}


def time_step(recipe: Recipe, trial_s: float, activity: Callable[[str], None]) -> float:
    """Return the seconds of a step, from trial steps of about `trial_s` after the first, which is slower."""
    loop = dataclasses.replace(
        recipe.loop, steps=10**6, log_every=1, validate_every=0, checkpoint_every=10**6, keep_best=False
    )
    ends: list[float] = []

    def note_step(_: dict[str, float]) -> None:
        ends.append(time.monotonic())
        if ends[-1] - ends[0] >= trial_s:
            raise TrialEndedError

    def show(text: str) -> None:
        activity(f"measuring the speed: step {len(ends) + 1}" if text.startswith("step ") else text)

    try:
        with tempfile.TemporaryDirectory() as folder, suppress(TrialEndedError):
            run(dataclasses.replace(recipe, loop=loop), Path(folder), note_step, activity=show)
    except TrainingInterrupted:
        raise KeyboardInterrupt from None  # its message names a checkpoint that is gone
    return (ends[-1] - ends[0]) / (len(ends) - 1)
