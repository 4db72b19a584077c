"""Find what would stop or spoil a run, before its models are loaded."""

from pathlib import Path

from image_core.errors import CheckpointError
from image_core.models.importers.base import check_base
from train.data.files import find_sources
from train.data.tuning.sources import open_sources
from train.settings.data import DataConfig
from train.settings.losses import LossConfig
from train.settings.recipe import Recipe
from train.stage import load_perceptual
from train.stages.tuning import check_scale, find_tunable

SIMULATING_KEYS = ("mixture", "codec", "drawn", "turns", "tones", "whole", "enlarge", "clip_share")
"""The keys of [data] that pairs make idle."""


def check_weights(recipe: Recipe) -> None:
    """Raise CheckpointError for a base of the wrong kind, and for missing or unusable weights of LPIPS."""
    if recipe.model == "sd21":
        check_base(Path(recipe.sd21.base))
    check_lpips(recipe.loss)


def check_lpips(loss: LossConfig) -> None:
    """Raise CheckpointError, with the settings that help, if the recipe's LPIPS cannot be loaded."""
    if not loss.lpips:
        return
    try:
        load_perceptual(loss)
    except CheckpointError as error:
        if loss.lpips_network == "st-alex":
            raise
        raise CheckpointError(
            f"{error}. Or name the file with --set loss.lpips_backbone=FILE, or use "
            "--set loss.lpips_network=st-alex, whose weights come with the extra `train`"
        ) from error


def find_scale(recipe: Recipe) -> int | None:
    """Return the scale of the user's own material, or None for a recipe without. Raises RecipeError."""
    if recipe.model != "finetune" and not recipe.data.low:
        return None
    scale = open_sources(recipe.data).scale
    if recipe.model == "finetune":
        check_scale(find_tunable(recipe.start.generator), scale)
    return scale


def describe_data(recipe: Recipe) -> list[str]:
    """Return the notes on a run's data."""
    notes = describe_holdout(recipe.data)
    if recipe.data.low and recipe.model != "finetune":
        idle = [f"data.{key}" for key in SIMULATING_KEYS if getattr(recipe.data, key) != getattr(DataConfig(), key)]
        notes += [f"note: pairs are used as they are, without {', '.join(idle)}"] if idle else []
    return notes


def describe_holdout(data: DataConfig) -> list[str]:
    """Return a warning if more files are held out than trained on. Raises RecipeError if none is left."""
    training, held_out = find_sources(data)
    left = len(set(training.images if held_out.images else training.videos))
    if data.holdout <= left:
        return []
    total = left + data.holdout
    return [
        f"warning: data.holdout reserves {data.holdout} of {total} files for validation, which leaves {left} to train "
        f"on; add files, or pass --set data.holdout={max(1, total // 10)}"
    ]
