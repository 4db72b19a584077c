"""Open what a recipe learns from and is checked on."""

from torch import Tensor
from torch.utils.data import Dataset

from train.data import samples
from train.data.samples import Sample, open_samples
from train.data.shots.doubled_samples import DoubledSamples, held_out_doubled
from train.data.shots.samples import ShotSamples, held_out_shots
from train.data.tuning.samples import PairSamples, TuningSamples
from train.data.tuning.sources import Activity
from train.settings.data import DataConfig


def open_material(
    data: DataConfig, seed: int, length: int, model: str = "lite", activity: Activity = lambda _: None
) -> Dataset[Sample[str]]:
    """Open the samples of all but what is held out. model: of the recipe. Raises RecipeError for unusable data."""
    if model == "finetune":
        return TuningSamples(data, seed, length, activity)
    if data.low:
        return PairSamples(data, seed, length, activity)
    if data.shots.count:
        return (DoubledSamples if data.shots.doubler else ShotSamples)(data, seed, length)
    return open_samples(data, seed, length)


def held_out(data: DataConfig, activity: Activity = lambda _: None) -> list[tuple[Tensor, Tensor]]:
    """Return low and high of each of `held_out_samples`."""
    return [(low, high) for low, high, _ in held_out_samples(data, activity)]


def held_out_samples(data: DataConfig, activity: Activity = lambda _: None, model: str = "lite") -> list[Sample[str]]:
    """Return what is held out, low and high each (3, H, W) in [-1, 1], the same on every call.

    Raises RecipeError when nothing can be used.
    """

    def progress(number: int, total: int) -> None:
        activity(f"preparing validation sample {number + 1} of {total}")

    activity("preparing the validation samples")
    if model == "finetune":
        return TuningSamples(data, 0, 0, activity).read_validation()
    if data.low:
        return PairSamples(data, 0, 0, activity).read_validation()
    if data.shots.count:
        pairs = (held_out_doubled if data.shots.doubler else held_out_shots)(data, progress)
        return [Sample(low, high, "") for low, high in pairs]
    return samples.held_out_samples(data)
