"""Open the samples of a run, and turn them into batches on its device."""

from collections.abc import Generator, Iterator
from contextlib import closing
from typing import Any

from accelerate import Accelerator
from torch.utils.data import Dataset

from image_core.device.transfer import upload_tensor
from train.batch import Batch
from train.data.material import held_out_samples, open_material
from train.data.pans.samples import PanSamples
from train.data.samples import Sample, training_batches
from train.item_random import ItemRandom
from train.progress import ReportActivity
from train.prompts import TrainingPrompts
from train.ring import held_out_pans, ring_batches
from train.settings.loop import LoopConfig
from train.settings.recipe import Recipe


def open_training_samples(recipe: Recipe, items: int, activity: ReportActivity) -> Dataset[Any]:
    """Open the samples for so many items of a run. Raises RecipeError for unusable data."""
    if recipe.stage == "adversarial":
        return PanSamples(recipe.data, recipe.loop.seed, recipe.data.ring + items)
    return open_material(recipe.data, recipe.loop.seed, items, recipe.model, activity)


def read_validation_samples(recipe: Recipe, activity: ReportActivity) -> list[Sample[str]]:
    """Return the held-out samples, the same on every call. Raises RecipeError when nothing can be used."""
    if recipe.stage == "adversarial":
        return held_out_pans(recipe.data)
    return held_out_samples(recipe.data, activity, recipe.model)


def feed_batches(
    recipe: Recipe, samples: Dataset[Any], prompts: TrainingPrompts, accelerator: Accelerator, first_step: int
) -> Generator[Batch]:
    """Yield this process's batch for each pass, from `first_step` to the last step."""
    config = recipe.loop
    device = accelerator.device
    passes = list_passes(config, accelerator, first_step)
    if recipe.stage == "adversarial":
        items_per_step = config.batch * config.accumulate * accelerator.num_processes
        yield from ring_batches(recipe.data, samples, passes, first_step, items_per_step, device)
        return
    loader = training_batches(
        samples,
        config.batch,
        first_step * config.accumulate,
        recipe.data.workers,
        accelerator.process_index,
        accelerator.num_processes,
        pins=device.type == "cuda",
    )
    with closing(loader):
        for (step, draws), sample in zip(passes, loader, strict=True):
            low, high = (upload_tensor(frames.flatten(0, 1), device) for frames in (sample.low, sample.high))
            yield Batch(low, high, prompts(sample.high, sample.caption), len(low) // config.batch, draws, step)


def list_passes(config: LoopConfig, accelerator: Accelerator, first_step: int) -> Iterator[tuple[int, ItemRandom]]:
    """Yield the step of each pass, and the random numbers of this process's items in it."""
    for number in range(first_step * config.accumulate, config.steps * config.accumulate):
        first = (number * accelerator.num_processes + accelerator.process_index) * config.batch
        yield (
            number // config.accumulate,
            ItemRandom(config.seed, range(first, first + config.batch), accelerator.device),
        )
