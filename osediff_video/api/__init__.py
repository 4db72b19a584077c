"""Upscale a video, an image, or frames in memory: the public functions, which commands and programs call."""

from image_core.upscalers.by_name import load_upscaler
from osediff_video.api.image import upscale_image
from osediff_video.api.video import upscale, upscale_frames

__all__ = ["load_upscaler", "upscale", "upscale_frames", "upscale_image"]
