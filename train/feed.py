"""Turn the samples of a run into batches on its device."""

from collections.abc import Generator, Iterator
from contextlib import closing

from accelerate import Accelerator
from torch.utils.data import Dataset

from image_core.device.transfer import upload_tensor
from train.batch import Batch
from train.data.samples import Sample, training_batches
from train.item_random import ItemRandom
from train.prompts import TrainingPrompts
from train.settings.loop import LoopConfig
from train.settings.recipe import Recipe


def feed_batches(
    recipe: Recipe, samples: Dataset[Sample[str]], prompts: TrainingPrompts, accelerator: Accelerator, first_step: int
) -> Generator[Batch]:
    """Yield this process's batch for each pass, from `first_step` to the last step."""
    config = recipe.loop
    device = accelerator.device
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
        for (step, draws), sample in zip(list_passes(config, accelerator, first_step), loader, strict=True):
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
