"""Moved: see train/settings."""

from image_core.errors import RecipeError
from train.settings.data import DataConfig, PoolConfig
from train.settings.loop import LoopConfig
from train.settings.losses import NEGATIVE_PROMPT, LossConfig, VsdConfig
from train.settings.model import LiteShape, Sd21Config, StartConfig
from train.settings.recipe import Recipe

__all__ = [
    "NEGATIVE_PROMPT",
    "DataConfig",
    "LiteShape",
    "LoopConfig",
    "LossConfig",
    "PoolConfig",
    "Recipe",
    "RecipeError",
    "Sd21Config",
    "StartConfig",
    "VsdConfig",
]
