"""Check whether a recipe would run here: everything that can fail later is tried now."""

import dataclasses
import shutil
import tempfile
from collections.abc import Iterator, Sequence
from pathlib import Path

import torch
from accelerate import PartialState
from accelerate.utils import broadcast_object_list

from image_core.device.peak_memory import peak_ram, peak_vram
from image_core.errors import RecipeError
from train.data.material import held_out_samples, open_material
from train.data.samples import Sample
from train.device import select_device
from train.loop import run
from train.migrations.adversarial import describe_removal
from train.preflight import check_weights
from train.progress import ReportActivity
from train.prompts import choose_prompts
from train.rate import describe_rate, find_rate, time_sample
from train.runs import Run
from train.settings.recipe import Recipe
from train.stage import Stage, build_stage
from train.start import with_start_shape
from train.state import find_checkpoint, read_run, trainable, with_starts

GB = 1e9

GPU_TRIAL_STEPS = 20
"""Of a small model on a GPU, where one step is too short to time. Otherwise there are two."""


def check(runs: Sequence[Run], activity: ReportActivity = lambda _: None) -> Iterator[str]:
    """Yield what was found of each, a line at a time: data, weights, memory, disk, and the time.

    A run that starts from one before it, which is not trained yet, starts from the steps that were tried of that.
    Raises what training would: RecipeError, CheckpointError, OutputError, DivergedError.
    """
    for one in runs:
        if one.is_export_only:
            raise RecipeError(f"{one.folder}: {describe_removal(one.folder)}")
    select_device(runs[0].recipe.loop.device)
    with tempfile.TemporaryDirectory() as own:
        trials = Path(broadcast_object_list([own])[0])  # that of the first process, which writes the checkpoints
        for one in runs:
            if len(runs) > 1:
                yield f"{one.folder.name}:"
            yield from _check_one(one.recipe, one.folder, trials, activity)


def _check_one(recipe: Recipe, out: Path, trials: Path, activity: ReportActivity) -> Iterator[str]:
    activity("preparing a training sample")
    recipe = with_start_shape(with_starts(recipe, out.parent, trials), trials / out.name)
    samples = open_material(recipe.data, recipe.loop.seed, recipe.loop.batch, recipe.model, activity)
    check_weights(recipe)
    sample_s = time_sample(samples, recipe.loop.batch)
    yield _describe_sample(recipe, samples[0])
    if recipe.loop.validate_every or recipe.loop.sample_every:
        count = len(held_out_samples(recipe.data, activity, recipe.model))
        yield f"validation: {count} samples; data.holdout reserves {recipe.data.holdout} files"
    activity("loading the model")
    stage = build_stage(recipe, torch.device("cpu"))
    for name, module in stage.modules.items():
        learnt = sum(p.numel() for p in trainable(module).values())
        whole = sum(p.numel() for p in module.parameters())
        yield f"{name}: {learnt / 1e6:.2f} of {whole / 1e6:.2f} million parameters learn"
    weights, learning = memory(stage, recipe)
    yield f"memory before activations: {weights / GB:.2f} GB of weights, {learning / GB:.2f} GB to move them"
    del stage
    yield from _try_steps(recipe, out, trials / out.name, sample_s, activity)


def _describe_sample(recipe: Recipe, sample: Sample[str]) -> str:
    frames, _, height, width = sample.high.shape
    line = f"data: items of {frames} x {width} x {height} px"
    if recipe.model != "sd21":  # the other models read no text
        return line
    prompts, _ = choose_prompts(recipe, torch.device("cpu"))
    return f"{line}, prompt {prompts([sample.high], [sample.caption])[0]!r}"


def memory(stage: Stage, recipe: Recipe) -> tuple[int, int]:
    """Return the bytes of all weights, and of gradients, AdamW's two moments and the average of those that learn."""
    weights = sum(p.nbytes for module in stage.modules.values() for p in module.parameters())
    learnt = [sum(p.nbytes for p in trainable(module).values()) for module in stage.modules.values()]
    return weights, 3 * sum(learnt) + (learnt[0] if recipe.loop.ema else 0)


def _try_steps(recipe: Recipe, out: Path, trial: Path, sample_s: float, activity: ReportActivity) -> Iterator[str]:
    vsd = dataclasses.replace(recipe.vsd, from_step=0)  # what a later step needs is needed
    is_quick = PartialState().device.type != "cpu" and recipe.model != "sd21"
    steps = GPU_TRIAL_STEPS if is_quick else 2
    short = dataclasses.replace(recipe.loop, steps=steps, log_every=steps // 2, checkpoint_every=steps, keep=1)
    short = dataclasses.replace(short, sample_every=0, validate_every=0, keep_best=False)
    pace: list[float] = []
    if PartialState().device.type == "cuda":
        torch.cuda.reset_peak_memory_stats()
    tried = dataclasses.replace(recipe, loop=short, vsd=vsd)
    run(tried, trial, lambda values: pace.append(values["images_per_s"]), activity=activity)
    if not PartialState().is_main_process:  # the first alone tells
        return
    file = find_checkpoint(trial)
    assert file is not None
    checkpoint, images = file.stat().st_size, read_run(file)["items_per_step"]
    rate = find_rate(recipe.data, pace[-1], sample_s, PartialState().num_processes)
    yield f"a step: {images / rate.samples_per_s:.2f} s, once warm"
    yield describe_rate(rate, recipe.data.workers, str(PartialState().device))
    total = format_duration(recipe.loop.steps * images / rate.samples_per_s)
    yield f"total: about {total} for {recipe.loop.steps} steps at this rate, without validation"
    peak = peak_vram(str(PartialState().device)) or peak_ram()
    if recipe.data.shots.count:
        yield "this rate includes making new shots; steps get faster as the cache of shots fills"
    yield f"memory, measured: {peak / GB:.2f} GB at most"
    required, free = checkpoint * (recipe.loop.keep + 1), shutil.disk_usage(_existing(out)).free
    yield f"disk: {required / GB:.2f} GB for {recipe.loop.keep} checkpoints and one on the way, {free / GB:.1f} GB free"
    if required > free:
        raise RecipeError(
            f"{out}: not enough room for the checkpoints; free some, lower loop.keep, or choose another --output"
        )


def format_duration(seconds: float) -> str:
    return f"{seconds / 3600:.1f} h" if seconds >= 3600 else f"{max(1, round(seconds / 60))} min"


def _existing(path: Path) -> Path:
    return path if path.exists() else _existing(path.absolute().parent)
