"""Define the command `osediff-video train`."""

import logging
import os
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, nullcontext
from pathlib import Path
from typing import TYPE_CHECKING

import click

from cli.activity import clear_activity, showing_activity
from cli.help import OUTPUT, command, option
from cli.printing import say, write
from cli.units import clock

if TYPE_CHECKING:
    from train.runs import Run

TRAINING, EXPORT = "Training", "Export"
DEMO = Path("demo")


class NoteHandler(logging.Handler):
    """Print the trainer's notes on lines of their own, not behind the line of progress."""

    def emit(self, record: logging.LogRecord) -> None:
        say(record.getMessage())


@command()
@click.argument("recipes", nargs=-1, required=True, type=click.Path(path_type=Path))
@option(
    OUTPUT,
    "-o",
    "--output",
    type=click.Path(file_okay=False, path_type=Path),
    help="Run folder; of several recipes, the folder of their run folders.  [default: runs/RECIPE]",
)
@option(
    TRAINING,
    "--set",
    "overrides",
    multiple=True,
    metavar="SECTION.KEY=VALUE",
    help="Override a setting in every recipe; repeatable.",
)
@option(
    TRAINING,
    "--minutes",
    type=click.FloatRange(0, min_open=True),
    help="Stop after this many minutes; run again to resume.",
)
@option(
    TRAINING,
    "--check",
    is_flag=True,
    help="Check data, weights, memory and disk, and measure samples a second and what limits them.",
)
@option(
    EXPORT,
    "--export",
    type=click.Path(path_type=Path),
    help="Bundle to write of the last recipe, or a .pkl in the official layout.",
)
@option(EXPORT, "--commit", default="", help="Commit of the training code, stored in what is exported.")
@option(
    EXPORT,
    "--card",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="JSON file to add to the model card: summary, measured, limits.",
)
def train(
    recipes: tuple[Path, ...],
    output: Path | None,
    overrides: tuple[str, ...],
    minutes: float | None,
    check: bool,
    export: Path | None,
    commit: str,
    card: Path | None,
) -> None:
    """Train a model as RECIPES say, one after the other: TOML files, or names such as lite-one-stage.

    `train demo` runs the whole method at a tiny size on the CPU, on images that it draws, and writes a model and a
    page with pictures, videos, loss curves and scores.

    Run it again to resume. A recipe that starts from `runs/NAME` first looks for NAME beside its own run folder, so
    it finds the earlier recipes of the same command under any --output. On several GPUs or machines:
    accelerate launch -m osediff_video train RECIPES.
    """
    is_first = os.environ.get("RANK", "0") == "0"  # accelerate would tell too, but takes seconds to import
    showing = showing_activity("loading torch") if is_first else nullcontext(lambda _: None)
    activity: Callable[[str], None] = click.get_current_context().with_resource(showing)
    click.get_current_context().with_resource(stopping_with_advice())
    _print_notes()

    import math

    from accelerate import PartialState

    from image_core.bundle import read_card
    from train.check import check as try_runs
    from train.demo.results import write_results
    from train.demo.runs import has_lpips, prepare_demo
    from train.export import export_run
    from train.run_lock import holding_output
    from train.runs import RUNS, plan_runs, train_runs

    activity("reading the recipes")
    demo = prepare_demo(output or RUNS / DEMO, overrides) if _is_demo(recipes) else None
    runs = demo or plan_runs(recipes, overrides, output)
    more = read_card(card) if card else None
    _check_runs(runs, check, export, bool(commit or card))
    if demo and not demo.with_vsd.recipe.loss.lpips and not has_lpips():
        say("note: the demo trains without LPIPS, whose weights come with the extra `train`")
    if check:
        for line in try_runs(runs, activity):
            write_line(line)
        return
    for folder in (run.folder for run in runs if is_first):
        if os.access(folder, os.W_OK) or not folder.exists():  # a read-only run can still be exported
            click.get_current_context().with_resource(holding_output(folder))
    finished = 0
    for run, step in train_runs(runs, lambda values: write_line(format_step(values)), minutes or math.inf, activity):
        is_finished = step >= run.recipe.loop.steps
        finished += is_finished
        if demo and is_finished:
            demo.update_base(run)
        if PartialState().is_main_process:
            write_line(_reached(run.folder, step, run.recipe.loop.steps))
    if finished < len(runs) or not PartialState().is_main_process:
        return
    activity("writing the results")
    if demo:
        for line in write_results(demo):
            write_line(line)
    if export:
        write_line(f"{export_run(runs[-1].folder, runs[-1].recipe, export, commit, more)}: written")


@contextmanager
def stopping_with_advice() -> Iterator[None]:
    """End an interrupted training with one line that says what is kept."""
    try:
        yield
    except KeyboardInterrupt as interrupt:
        say(f"{str(interrupt) or 'stopped'}; run the same command again to resume")
        raise SystemExit(1) from None


def write_line(line: str) -> None:
    clear_activity()
    write(line)


def _print_notes() -> None:
    logger = logging.getLogger("train")
    handler = NoteHandler()
    logger.addHandler(handler)
    click.get_current_context().call_on_close(lambda: logger.removeHandler(handler))


def _check_runs(runs: "Sequence[Run]", check: bool, export: Path | None, describes_export: bool) -> None:
    from train.export import check_export
    from train.settings.late_starts import describe_late_starts

    for run in runs:
        for warning in describe_late_starts(run.recipe):
            say(f"warning: {run.folder.name}: {warning}")
    if export:
        if check:
            say("note: --check trains nothing that --export could write")
        check_export(runs[-1].recipe, export)
    elif describes_export:
        say("note: --commit and --card go into what --export writes, and do nothing without it")


def _is_demo(recipes: tuple[Path, ...]) -> bool:
    if DEMO not in recipes or DEMO.is_file():  # a user's recipe file of this name comes first
        return False
    if len(recipes) > 1:
        raise click.UsageError("demo runs its own recipes; name no others with it")
    return True


def _reached(folder: Path, step: int, steps: int) -> str:
    if step >= steps:
        return f"{folder}: finished at step {step}"
    return f"{folder}: stopped at step {step} of {steps}; run the same command again to resume"


def format_step(values: dict[str, float]) -> str:
    left = f"  {clock(values['eta_s'])} left" if "eta_s" in values else ""
    return "  ".join(f"{name} {value:.5g}" for name, value in values.items() if name != "eta_s") + left
