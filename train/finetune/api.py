"""Define `finetune`. It writes a recipe, and leaves the training and the export to what `train` runs."""

import dataclasses
import logging
import math
import shutil
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from image_core.arguments import AnyPath, check_arguments
from image_core.bundle import read_bundle, save_config
from image_core.callbacks import passing_errors
from image_core.errors import OutputError, RecipeError
from image_core.kinds import STABLE_DIFFUSION
from image_core.models.identity import weights_digest
from image_core.storage.files import write_whole
from osediff_video.job.awake import staying_awake
from train.data.files import RUN_SUFFIX
from train.export import check_new_export, export_run
from train.finetune.comparison import Comparison, compare_models
from train.finetune.material import survey_material
from train.finetune.recipe_file import compose_recipe, parse_recipe, time_step, with_steps, write_recipe
from train.finetune.settings import choose_bundled_settings, choose_sd21_settings, find_start
from train.loop import run
from train.progress import ReportActivity, ReportStep
from train.settings.read import load_recipe
from train.settings.recipe import Recipe
from train.state import BEST, find_checkpoint, read_progress, read_run

RECIPE = "recipe.toml"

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
) -> FinetuneResult:
    """Adapt a model to your own material, and compare the result with it on held-out files or scenes.

    high: a folder of good images or videos, or one video.
    output: the bundle to write. Recipe, checkpoints and pictures go into a folder beside it, OUTPUT.training.
    low: their low-quality versions, under the same names. Without it, sources are simulated.
    model: a bundled model, "sd21", or one that was fine-tuned. By default lite-x2 for pairs at x1 or x2, else lite.
    minutes: for all of it. An interrupted run keeps its schedule, and the same call resumes it.
    report: called with notes and warnings.
    progress: called with the step, the losses and the held-out scores.
    activity: called with what begins now, such as "step 3 of 2000".

    The bundle is written even if it is no better; see `comparison.helped`.
    Raises RecipeError for unusable material, OutputError if `output` exists, TypeError or ValueError for a wrong
    argument, and KeyboardInterrupt after saving a checkpoint at Ctrl-C or SIGTERM.
    """
    if not 0 < minutes < math.inf:
        raise ValueError(f"minutes: expected a number above 0, got {minutes}")
    end = time.monotonic() + 60 * minutes
    bundle = Path(output)
    check_new_export(bundle)
    with (
        passing_errors(report or ignore) as tell,
        passing_errors(progress or ignore) as show_step,
        passing_errors(activity or ignore) as show_activity,
        reporting_notes(tell),
        staying_awake(tell),
    ):
        tuning = FineTuning(bundle, bundle.with_name(bundle.name + RUN_SUFFIX), end, tell, show_step, show_activity)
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
    end: float
    report: Callable[[str], None]
    progress: ReportStep
    activity: ReportActivity

    @property
    def left_s(self) -> float:
        return self.end - time.monotonic()

    def plan(self, high: Path, low: Path | None, model: str | None) -> tuple[str, Recipe]:
        """Check the material and write the recipe. Returns the name of the starting model too."""
        self.activity("checking the files")
        survey = survey_material(high, low, self.activity)
        name, start = find_start(model, survey.scale)
        self.report(f"fine-tuning {start.config.name} on {survey.describe()}")
        self.prepare_folder(weights_digest(start))
        self.activity("choosing the settings and what is held out")
        if start.config.kind == STABLE_DIFFUSION:
            self.activity("unpacking the model")
            template = "sd21-one-gpu"
            tables = choose_sd21_settings(start, survey, self.folder)
        else:
            template = "finetune"
            tables = choose_bundled_settings(name, start, survey)
        if find_checkpoint(self.folder):
            steps = read_run(self.folder)["recipe"]["loop"]["steps"]
            text = compose_recipe(template, with_steps(tables, steps))
            self.check_resumes(parse_recipe(text))
        else:
            steps = self.fit_steps(parse_recipe(compose_recipe(template, tables)))
            text = compose_recipe(template, with_steps(tables, steps))
        write_recipe(self.folder / RECIPE, text)
        self.report(f"{self.folder / RECIPE}: written, with {steps} steps")
        return name, load_recipe(self.folder / RECIPE)

    def fit_steps(self, recipe: Recipe) -> int:
        trial_s = min(MOST_TRIAL_S, max(LEAST_TRIAL_S, TRIAL_SHARE * self.left_s))
        step_s = time_step(recipe, trial_s, self.activity)
        return max(1, int(STEPS_SHARE * self.left_s / step_s))

    def prepare_folder(self, start_digest: str) -> None:
        """Create the run folder, which belongs to one starting model. Raises OutputError for a foreign one."""
        mark = self.folder / "start.txt"
        if mark.is_file() and mark.read_text("utf-8") == start_digest and find_checkpoint(self.folder):
            return
        if find_checkpoint(self.folder) or (not mark.is_file() and any(self.folder.glob("[!.]*"))):
            raise OutputError(f"{self.folder}: holds other work; remove it, or choose another --output")
        self.folder.mkdir(exist_ok=True)
        for name in (BEST, "start.pkl", "log.jsonl"):  # of a run that ended before its first checkpoint
            (self.folder / name).unlink(missing_ok=True)
        write_whole(mark, start_digest)

    def check_resumes(self, recipe: Recipe) -> None:
        try:
            saved = read_progress(self.folder, recipe, recipe.loop.batch * recipe.loop.accumulate)
        except RecipeError as error:
            cause = str(error).removesuffix("; use another --output folder")
            raise RecipeError(f"{cause}; remove {self.folder}, or choose another --output") from error
        assert saved is not None
        self.report(f"resuming at step {saved['step']}; the run keeps its schedule")

    def train(self, recipe: Recipe) -> int:
        deadline = time.monotonic() + DEADLINE_SHARE * self.left_s
        steps = run(recipe, self.folder, self.progress, deadline, self.activity)
        if steps < recipe.loop.steps:
            self.report(f"note: the time is up after {steps} of {recipe.loop.steps} steps")
        return steps

    def export(self, start: str, recipe: Recipe, steps: int) -> FinetuneResult:
        """Export the best checkpoint and compare it. The bundle takes its name once its card has the verdict."""
        self.activity("exporting the best checkpoint")
        staged = self.folder / "export" / self.bundle.name
        shutil.rmtree(staged.parent, ignore_errors=True)
        staged.parent.mkdir()
        export_run(self.folder, recipe, staged)
        comparison = compare_models(recipe, start, staged, self.folder / "comparison", self.activity)
        config = read_bundle(staged).config
        summary = config.description
        if not comparison.helped:
            summary += f" It did not beat {comparison.start} on held-out material."
        held_out = {"names": comparison.names, "scores": comparison.scores, "helped": comparison.helped}
        card = config.card | {"summary": summary, "measured": comparison.verdict, "held_out": held_out}
        save_config(staged, dataclasses.replace(config, card=card))
        check_new_export(self.bundle)
        staged.rename(self.bundle)
        staged.parent.rmdir()
        step = config.card["samples_seen"] // (recipe.loop.batch * recipe.loop.accumulate)
        return FinetuneResult(self.bundle, self.folder / RECIPE, step, steps, comparison)
