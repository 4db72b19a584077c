"""Moved: see image_core/unets/light.py."""

from image_core.unets.light import BLOCK, SEEN, LightUNet, mean_and_deviation

__all__ = ["BLOCK", "SEEN", "LightUNet", "mean_and_deviation"]
