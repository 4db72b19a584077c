"""Define `finetune`. It writes a recipe, and leaves the training and the export to what `train` runs."""

import dataclasses
import logging
import math
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from image_core.bundle import Bundle, BundleConfig, read_bundle, save_config
from image_core.device.choice import choose_device_name
from image_core.errors import RecipeError
from image_core.kinds import STABLE_DIFFUSION
from image_core.options.arguments import AnyPath, check_arguments
from image_core.reporting.callbacks import passing_errors
from image_core.storage.permissions import staging_folder
from osediff_video.job.awake import staying_awake
from train.data.files import RUN_SUFFIX
from train.export import export_run
from train.finetune.comparison import Comparison, compare_models
from train.finetune.material import Survey, survey_material
from train.finetune.recipe_file import compose_recipe, list_settings, parse_recipe, time_step, with_steps, write_recipe
from train.finetune.run_folder import (
    COMPARISON,
    RECIPE,
    Plan,
    check_replaceable,
    prepare_folder,
    read_plan,
    write_plan,
)
from train.finetune.settings import (
    Tables,
    choose_bundled_settings,
    choose_sd21_settings,
    choose_workers,
    find_start,
)
from train.loop import run
from train.progress import ReportActivity, ReportStep
from train.run_lock import holding_output
from train.settings.read import load_recipe
from train.settings.recipe import Recipe
from train.state import find_checkpoint, read_progress, read_run

STEPS_SHARE = 0.9
DEADLINE_SHARE = 0.96
"""Of the time that is left after the trial: for the steps, and until training stops if they get slower."""

TRIAL_SHARE = 0.02
LEAST_TRIAL_S = 0.1
MOST_TRIAL_S = 20


@dataclass(frozen=True)
class FinetuneResult:
    """Hold what `finetune` has made. step: of the exported checkpoint. steps: that were trained."""

    bundle: Path
    recipe: Path
    step: int
    steps: int
    comparison: Comparison


@check_arguments
def finetune(
    high: AnyPath,
    output: AnyPath,
    *,
    low: AnyPath | None = None,
    model: AnyPath | None = None,
    minutes: float = 10,
    report: Callable[[str], None] | None = None,
    progress: Callable[[dict[str, float]], None] | None = None,
    activity: Callable[[str], None] | None = None,
    device: str = "auto",
    workers: int | None = 0,
) -> FinetuneResult:
    """Adapt a model to your own material, and compare the result with it on held-out files or scenes.

    high: a folder of good images or videos, or one video.
    output: the bundle to write. Recipe, checkpoints and pictures go into a folder beside it, OUTPUT.training.
    low: their low-quality versions, under the same names or with a suffix. Without it, sources are simulated.
    model: a bundled model, "sd21", or one that was fine-tuned. By default lite-x2 for pairs up to x3, else lite.
    minutes: for all of it. The same call resumes an interrupted run. With more minutes than before, the run trains on
        for that long, and replaces its earlier bundle.
    report: called with notes and warnings.
    progress: called with the step, the losses and the held-out scores.
    activity: called with what begins now, such as "step 3 of 2000".
    device: as in `upscale`.
    workers: processes that prepare samples. None chooses up to four with a GPU, as the command does. They import your
        script, so it needs `if __name__ == "__main__":`.

    The bundle is written even if it is no better; see `comparison.helped`.
    Raises RecipeError for unusable material, OutputError if something else is at `output`, ModelNotFoundError for an
    unusable model or device, TypeError or ValueError for a wrong argument, and KeyboardInterrupt after saving a
    checkpoint at Ctrl-C or SIGTERM.
    """
    if not 0 < minutes < math.inf:
        raise ValueError(f"minutes: expected a number above 0, got {minutes}")
    if workers is None:
        workers = choose_workers(choose_device_name(device))
    end = time.monotonic() + 60 * minutes
    bundle = Path(output)
    folder = bundle.parent / (bundle.name + RUN_SUFFIX)
    check_replaceable(bundle, folder)
    with (
        passing_errors(report or ignore) as tell,
        passing_errors(progress or ignore) as show_step,
        passing_errors(activity or ignore) as show_activity,
        reporting_notes(tell),
        staying_awake(tell),
        holding_output(folder),
    ):
        tuning = FineTuning(bundle, folder, minutes, end, device, workers, tell, show_step, show_activity)
        start, recipe = tuning.plan(
            Path(high), None if low is None else Path(low), None if model is None else str(model)
        )
        return tuning.export(start, recipe, tuning.train(recipe))


def ignore(_: object) -> None:
    pass


@contextmanager
def reporting_notes(report: Callable[[str], None]) -> Iterator[None]:
    """Pass on the trainer's notes, each once: the trial steps meet the same files as the run."""
    seen: set[str] = set()

    class Handler(logging.Handler):
        def emit(self, record: logging.LogRecord) -> None:
            if (message := record.getMessage()) not in seen:
                seen.add(message)
                report(message)

    logger = logging.getLogger("train")
    handler = Handler()
    logger.addHandler(handler)
    try:
        yield
    finally:
        logger.removeHandler(handler)


@dataclass(frozen=True)
class FineTuning:
    """Hold the places and the callbacks of one call. folder: of the run. end: of its time, by time.monotonic()."""

    bundle: Path
    folder: Path
    minutes: float
    end: float
    device: str
    workers: int
    report: Callable[[str], None]
    progress: ReportStep
    activity: ReportActivity

    @property
    def left_s(self) -> float:
        return self.end - time.monotonic()

    def plan(self, high: Path, low: Path | None, model: str | None) -> tuple[str, Recipe]:
        """Check the material and write the recipe. Returns the name of the starting model too."""
        choose_device_name(self.device)  # a wrong one is refused before the files are read
        self.activity("checking the files")
        survey = survey_material(high, low, self.activity)
        name, start = find_start(model, survey.scale)
        self.report(f"fine-tuning {start.config.name} on {survey.describe()}")
        prepare_folder(self.folder, start)
        template = "sd21-one-gpu" if start.config.kind == STABLE_DIFFUSION else "finetune"
        if find_checkpoint(self.folder):
            tables = self.continue_run(template, survey)
        else:
            tables = self.schedule(template, self.choose_settings(name, start, survey), first_step=0)
        write_recipe(self.folder / RECIPE, compose_recipe(template, tables))
        recipe = load_recipe(self.folder / RECIPE)
        self.report(f"{self.folder / RECIPE}: written, with {recipe.loop.steps} steps")
        return name, recipe

    def choose_settings(self, name: str, start: Bundle, survey: Survey) -> Tables:
        self.activity("choosing the settings and what is held out")
        if start.config.kind == STABLE_DIFFUSION:
            self.activity("unpacking the model")
            tables = choose_sd21_settings(start, survey, self.folder, choose_device_name(self.device))
        else:
            tables = choose_bundled_settings(name, start, survey)
        self.set_device(tables)
        return tables

    def continue_run(self, template: str, survey: Survey) -> Tables:
        """Return the settings of the checkpoint, which another release may have chosen, with today's places."""
        saved = read_run(self.folder)
        tables = list_settings(saved["recipe"])
        tables["data"] |= dict.fromkeys(("folder", "clips", "low")) | survey.places
        self.set_device(tables)
        self.check_resumes(parse_recipe(compose_recipe(template, tables)))
        step = saved["step"]
        plan = read_plan(self.folder, saved["recipe"]["loop"]["steps"])
        if self.minutes > plan.minutes:
            self.report(f"training on from step {step}")
            return self.schedule(template, tables, step, plan.steps)
        if step < plan.steps:
            self.report(f"resuming at step {step}; the run keeps its schedule")
        else:
            self.report(f"note: the run has ended at step {step}; give it more --minutes than before to train on")
        return with_steps(tables, plan.steps, step)

    def set_device(self, tables: Tables) -> None:
        tables["loop"]["device"] = self.device
        tables["data"]["workers"] = self.workers

    def schedule(self, template: str, tables: Tables, first_step: int, least_steps: int = 0) -> Tables:
        """Return the settings with as many more steps as fit into the time."""
        steps = max(least_steps, first_step + self.fit_steps(parse_recipe(compose_recipe(template, tables))))
        write_plan(self.folder, Plan(self.minutes, steps))
        return with_steps(tables, steps, first_step)

    def fit_steps(self, recipe: Recipe) -> int:
        trial_s = min(MOST_TRIAL_S, max(LEAST_TRIAL_S, TRIAL_SHARE * self.left_s))
        step_s = time_step(recipe, trial_s, self.activity)
        return max(1, int(STEPS_SHARE * self.left_s / step_s))

    def check_resumes(self, recipe: Recipe) -> None:
        try:
            read_progress(self.folder, recipe, recipe.loop.batch * recipe.loop.accumulate)
        except RecipeError as error:
            cause = str(error).removesuffix("; use another --output folder")
            raise RecipeError(f"{cause}; remove {self.folder}, or choose another --output") from error

    def train(self, recipe: Recipe) -> int:
        deadline = time.monotonic() + DEADLINE_SHARE * self.left_s
        steps = run(recipe, self.folder, self.progress, deadline, self.activity)
        if steps < recipe.loop.steps:
            self.report(f"note: the time is up after {steps} of {recipe.loop.steps} steps")
        return steps

    def export(self, start: str, recipe: Recipe, steps: int) -> FinetuneResult:
        """Export the best checkpoint and compare it. The bundle takes its name once its card has the verdict."""
        self.activity("exporting the best checkpoint")
        with staging_folder(self.bundle) as staging:
            staged = export_run(self.folder, recipe, staging / self.bundle.name, is_private=True)
            comparison = compare_models(recipe, start, staged, self.folder / COMPARISON, self.activity)
            config = add_verdict(read_bundle(staged).config, comparison)
            save_config(staged, config)
            check_replaceable(self.bundle, self.folder)
            if self.bundle.exists():
                self.bundle.rename(staged.with_name(f"{staged.name}.earlier"))
            staged.rename(self.bundle)
        step = config.card["samples_seen"] // (recipe.loop.batch * recipe.loop.accumulate)
        return FinetuneResult(self.bundle, self.folder / RECIPE, step, steps, comparison)


def add_verdict(config: BundleConfig, comparison: Comparison) -> BundleConfig:
    summary = config.description
    if not comparison.helped:
        summary += f" It did not beat {comparison.start} on held-out material."
    held_out = {key: getattr(comparison, key) for key in ("scores", "helped", "outcome")}
    card = config.card | {"summary": summary, "measured": comparison.verdict, "held_out": held_out}
    return dataclasses.replace(config, card=card)
