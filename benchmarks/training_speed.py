"""Time the steps of a recipe in float32 and in bfloat16, in turns, and print where their CPU time goes.

`networks` is the forward and backward pass with the losses; `other` is mostly reading samples. A first turn fills the
cache of samples, and does not count. Add `--set loss.perceptual_from_step=0` for the steps with LPIPS.
"""

import argparse
import json
import statistics
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest.mock import patch

from train import loop
from train.muon import Muon
from train.settings.read import find_recipe, load_recipe
from train.settings.recipe import Recipe

PRECISIONS = ("float32", "bf16")
WARMUP_STEPS = 3

Spans = list[tuple[float, float]]


def record_calls(function: Callable[..., None], spans: Spans) -> Callable[..., None]:
    def call(*arguments: Any) -> None:
        start = time.process_time()
        function(*arguments)
        spans.append((start, time.process_time()))

    return call


def time_steps(recipe: Recipe) -> dict[str, float]:
    """Return the seconds of a step, and the shares of its parts."""
    passes: Spans = []
    updates: Spans = []
    with (
        tempfile.TemporaryDirectory() as folder,
        patch.object(loop, "take_turns", record_calls(loop.take_turns, passes)),
        patch.object(Muon, "step", record_calls(Muon.step, updates)),
    ):
        loop.run(recipe, Path(folder, "run"), lambda _: None)
    total = passes[-1][1] - passes[WARMUP_STEPS - 1][1]
    in_passes, in_updates = (sum(end - start for start, end in spans[WARMUP_STEPS:]) for spans in (passes, updates))
    return {
        "step_s": total / (len(passes) - WARMUP_STEPS),
        "networks": (in_passes - in_updates) / total,
        "muon": in_updates / total,
        "other": 1 - in_passes / total,
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("recipe", type=Path)
    parser.add_argument("--set", action="append", default=[], metavar="KEY=VALUE", help="as for `osediff-video train`")
    parser.add_argument("--steps", type=int, default=15)
    parser.add_argument("--turns", type=int, default=3)
    arguments = parser.parse_args()
    short = f"loop.steps={arguments.steps}", "loop.decay_from_step=0", "loop.validate_every=0"
    recipes = {
        precision: load_recipe(find_recipe(arguments.recipe), (*arguments.set, *short, f"loop.precision={precision}"))
        for precision in PRECISIONS
    }
    time_steps(recipes["float32"])
    turns = [{precision: time_steps(recipe) for precision, recipe in recipes.items()} for _ in range(arguments.turns)]
    for precision in PRECISIONS:
        rows = [turn[precision] for turn in turns]
        medians = {name: round(statistics.median(row[name] for row in rows), 3) for name in rows[0]}
        print(json.dumps({"precision": precision, **medians}))


if __name__ == "__main__":
    main()
