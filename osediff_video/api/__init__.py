"""Upscale a video, an image, or frames in memory: the public functions, which commands and programs call."""
