"""Switch off the rules that correct the default picture, one at a time. They are patched: the product has no switches.

`measure SET RULE...` prints the scores of each sample with all rules, and without each one; then their mean and median
change. `benchmarks.support.rule_samples` describes the sets. With --sheets, each row of a sheet shows Lanczos, then the
results as A, B, C, shuffled anew. Their order is in the printed lines, which the reader must not see.

`tests` runs the test of each rule, and fails unless it passes with the rule and fails without it.
"""

import argparse
import json
import random
import sys
import tempfile
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, ExitStack, contextmanager, nullcontext, redirect_stdout
from itertools import islice
from pathlib import Path
from pkgutil import resolve_name
from typing import Any, NamedTuple
from unittest.mock import patch

import numpy as np
import pytest
from PIL import Image

from benchmarks.photos import label_panels
from benchmarks.support.rule_samples import SETS, Scores
from osediff_video import UpscaleOptions, load_upscaler
from osediff_video.flow.matching import Match

ALL = "all rules"
SHEET_ROWS = 2


class Rule(NamedTuple):
    """Hold what switches a rule off, and the test that fails then.

    targets: the names to patch with `replacement`.
    is_in_kernel: the C kernel has a copy that cannot be patched, so torch runs both sides of the comparison.
    """

    targets: list[str]
    replacement: Any
    test: str
    is_in_kernel: bool = False


RULES = {
    "recurrence-ghosts": Rule(
        ["image_core.networks.compact.step.drop_vanished"],
        lambda carried, _luma: carried,
        "tests/osediff_video/stages/test_vanished.py::test_a_scratch_in_grain_leaves_no_ghost",
        is_in_kernel=True,
    ),
    "patterns": Rule(
        ["osediff_video.stages.recurrent.stage.remove_patterns"],
        lambda _source, doubled, _deblur: doubled,
        "tests/guards/test_content.py::test_a_noisy_checkerboard_does_not_turn_into_diagonal_hatching",
    ),
    "sharp-video": Rule(
        ["image_core.upscalers.cascade.SHARP_SHARE"],
        1.0,
        "tests/image_core/upscalers/test_cascade_share.py::test_a_video_gets_more_of_the_generator_the_softer_it_is",
    ),
    "texture": Rule(
        ["image_core.upscalers.faint_texture.find_texture"],
        lambda _own, _small, luma, _denoise: np.zeros_like(luma),
        "tests/image_core/upscalers/test_faint_texture.py::test_a_chain_puts_it_where_the_source_had_it",
    ),
    "text-and-faces": Rule(
        ["image_core.upscalers.finishing.find_fragile_detail"],
        lambda _image: np.zeros((1, 1), np.float32),
        "tests/image_core/networks/test_small_print.py::test_what_is_hardly_enlarged_gets_all_of_it",
    ),
    "cross-fade-gain": Rule(
        ["osediff_video.stages.temporal.carry.MOST_GAIN"],
        1.0,
        "tests/osediff_video/stages/test_detail_every.py::test_invented_texture_does_not_pulse",
    ),
    "hold-still": Rule(
        ["osediff_video.stages.temporal.blend.hold_still"],
        lambda match, _difference, strength: Match(match.flow, strength * match.confidence),
        "tests/osediff_video/stages/test_blend.py::test_the_still_blend_keeps_a_background_that_the_model_makes_shimmer",
    ),
    "limit-lag": Rule(
        ["osediff_video.stages.temporal.blend.limit_lag"],
        np.ones_like,
        "tests/osediff_video/stages/test_blend.py::test_a_faded_title_leaves_no_ghost",
    ),
    "blend-ghosts": Rule(
        ["osediff_video.stages.temporal.blend.drop_vanished"],
        lambda weight, _lag, _own: weight,
        "tests/osediff_video/stages/test_vanished.py::test_a_scratch_in_grain_leaves_no_ghost",
    ),
    "limit-light": Rule(
        ["osediff_video.stages.temporal.blend.LIGHT_LIMIT"],
        np.inf,
        "tests/osediff_video/stages/test_blend.py::test_a_firm_blend_follows_a_fade",
    ),
    "guard": Rule(
        ["osediff_video.stages.guard.stage.Guard.run"],
        lambda _stage, frames: frames,
        "tests/guards/test_content.py::test_faint_stars_stay_and_the_noise_goes",
    ),
}


@contextmanager
def switch_off(rule: Rule) -> Iterator[None]:
    for target in rule.targets:
        resolve_name(target)  # a module that is first imported under a patch would keep it
    with ExitStack() as patches:
        for target in rule.targets:
            patches.enter_context(patch(target, rule.replacement))
        yield


def choose_backend(names: Sequence[str]) -> AbstractContextManager:
    if any(RULES[name].is_in_kernel for name in names):
        return patch("image_core.engines.choice.find_kernel", lambda: None)
    return nullcontext()


def run_test(rule: Rule) -> int:
    # a second run in one process warns of plugins that are imported already
    options = ["-n0", "-x", "-m", "", "--tb=line", "-W", "ignore::pytest.PytestAssertRewriteWarning"]
    with redirect_stdout(sys.stderr):
        return pytest.main([rule.test, *options])


def check_test(name: str) -> bool:
    """Return whether a rule's test passes with the rule and fails without it."""
    rule = RULES[name]
    with choose_backend([name]):
        passes = run_test(rule) == pytest.ExitCode.OK
        with switch_off(rule):
            fails = run_test(rule) == pytest.ExitCode.TESTS_FAILED
    print(json.dumps({"rule": name, "test": rule.test, "passes with": passes, "fails without": fails}), flush=True)
    return passes and fails


def print_changes(rows: Sequence[dict[str, Scores]], name: str) -> None:
    """Print how each score changes without a rule, if all samples have that score."""
    for score in rows[0][ALL]:
        if not all(score in row[ALL] for row in rows):
            continue
        usual = np.array([row[ALL][score] for row in rows])
        changes = np.array([row[name][score] for row in rows]) - usual
        figures = {
            "mean with": usual.mean(),
            "mean change": changes.mean(),
            "median change": np.median(changes),
            "higher": (changes > 0).sum(),
            "lower": (changes < 0).sum(),
        }
        print(json.dumps({"without": name, "score": score, **round_scores(figures)}))


def round_scores(scores: Scores) -> Scores:
    return {name: round(float(value), 4) for name, value in scores.items()}


def write_sheets(strips: Sequence[np.ndarray], folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    for first in range(0, len(strips), SHEET_ROWS):
        Image.fromarray(np.vstack(strips[first : first + SHEET_ROWS])).save(folder / f"{first + 1:02}.png")


def measure_rules(arguments: argparse.Namespace, scratch: Path) -> None:
    model = load_upscaler(arguments.model, UpscaleOptions(arguments.scale), device="cpu")
    samples = SETS[arguments.set](arguments.data, model, scratch)
    rows = []
    strips = []
    for number, (sample, run) in enumerate(islice(samples, arguments.count), 1):
        outcomes = {ALL: run()}
        for name in arguments.rules:
            with switch_off(RULES[name]):
                outcomes[name] = run()
        order = random.sample(list(outcomes), len(outcomes))
        rows.append({name: round_scores(outcomes[name].scores) for name in order})
        print(json.dumps({"number": number, "sample": sample, **rows[-1]}), flush=True)
        if outcomes[ALL].shown is not None:
            panels = [outcomes[ALL].lanczos, *(outcomes[name].shown for name in order)]
            strips.append(np.hstack(label_panels(panels, number)))
    for name in arguments.rules:
        print_changes(rows, name)
    if arguments.sheets:
        write_sheets(strips, arguments.sheets)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    commands = parser.add_subparsers(dest="command", required=True)
    commands.add_parser("tests").add_argument("--rules", nargs="+", choices=RULES, default=list(RULES))
    measure = commands.add_parser("measure")
    measure.add_argument("set", choices=SETS)
    measure.add_argument("rules", nargs="+", choices=RULES)
    measure.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md; for cases, their folder")
    measure.add_argument("--model", default="lite")
    measure.add_argument("--scale", type=int, choices=(2, 4), default=4)
    measure.add_argument("--count", type=int, help="use only the first samples")
    measure.add_argument("--sheets", type=Path, help="folder for a blind comparison of the sets real and faces")
    arguments = parser.parse_args()
    if arguments.command == "tests":
        untested = [name for name in arguments.rules if not check_test(name)]
        sys.exit(f"no test depends on: {', '.join(untested)}" if untested else 0)
    # other processes would not be patched
    in_one_process = patch("osediff_video.run.segments.share_segments", return_value=False)
    with tempfile.TemporaryDirectory() as scratch, in_one_process, choose_backend(arguments.rules):
        measure_rules(arguments, Path(scratch))


if __name__ == "__main__":
    main()
