"""Moved: see image_core/device/tiling.py."""

from image_core.device.tiling import even_tile, run_tiled, starts

__all__ = ["even_tile", "run_tiled", "starts"]
