"""Upscale a sample, a frame or a moment of a video, to show it before the whole job."""
