"""Moved: see image_core/unets/small.py."""

from image_core.unets.small import *  # noqa: F403
