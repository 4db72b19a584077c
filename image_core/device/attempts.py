"""Moved: see image_core/compat/upscaler.py."""

from image_core.compat.upscaler import Attempts

__all__ = ["Attempts"]
