"""Moved: see train/settings/read.py."""

from train.settings.read import build, load_recipe

__all__ = ["build", "load_recipe"]
