"""Upscale a video, an image, or frames in memory: the public functions, which commands and programs call."""

from typing import TYPE_CHECKING

from osediff_video.api.frames import upscale_frames
from osediff_video.api.image import upscale_image
from osediff_video.api.video import upscale

if TYPE_CHECKING:  # which keeps its typed arguments
    from image_core.upscalers.by_name import load_upscaler
else:
    from osediff_video.api.call import load_public as load_upscaler

__all__ = ["load_upscaler", "upscale", "upscale_frames", "upscale_image"]
