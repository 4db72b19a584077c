"""Find what would stop or spoil a run, before its models are loaded."""

from pathlib import Path

from image_core.errors import CheckpointError
from image_core.models.base import check_base
from train.data.files import find_sources
from train.settings.data import DataConfig
from train.settings.losses import LossConfig
from train.settings.recipe import Recipe
from train.stage import load_perceptual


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
            f"{error}. Or name the file with --set loss.lpips_backbone=FILE, or use --set loss.lpips_network=st-alex, "
            "whose weights come with the extra `train`"
        ) from error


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
