"""Moved: see osediff_video/stage.py. A multi-frame model is a `Stage`."""

from image_core.compat.former import deprecated_names

__getattr__ = deprecated_names(__name__, {"Restorer": "osediff_video.stage:Stage"}, "is of version 0.5.0; use Stage")
