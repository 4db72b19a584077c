"""Add fine luma grain, which hides the waxy look of restored skin and foliage."""

from collections.abc import Iterator

import cv2
import numpy as np

from osediff_video.filters.yuv import Floats, with_changes, yuv_of
from osediff_video.options import VideoOptions
from osediff_video.stage import Stage
from osediff_video.types import Frame

SIZE_PX, SIZE_PER_SCALE = 0.3, 0.1
"""The blur of the grain, in output pixels: 0.5 at x2 and 0.7 at x4."""

FLAT, TEXTURED = 0.1, 0.4
"""The source's mean curvature, in 8-bit code values, at which the grain starts and from which it is complete."""

WINDOW_PX = 7


class Grain(Stage):
    """Add grain that is strongest in the midtones, and depends on the frame's number and timestamp alone."""

    def __init__(self, options: VideoOptions) -> None:
        self.amount = options.grain

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            (height, width), source = frame.size, frame.source
            luma = yuv_of(source, source.size)[0].clip(0, 255)
            weight = self.amount * texture(luma) * np.sqrt(luma * (255 - luma)) / 127.5
            draw = np.random.default_rng([frame.index, frame.pts % 2**63])
            grain = pattern(draw, height, width, SIZE_PX + SIZE_PER_SCALE * height / len(luma))
            yield with_changes(frame, [grain * cv2.resize(weight, (width, height))])


def texture(luma: Floats) -> Floats:
    """Return 1 where the source has texture or noise, and 0 where it is flat, as in bars, titles and drawings."""
    # the clip and the erosion keep a single edge from counting as texture
    curvature = np.minimum(np.abs(cv2.Laplacian(luma, cv2.CV_32F)), 1)
    mean = cv2.erode(cv2.blur(curvature, (WINDOW_PX, WINDOW_PX)), np.ones((WINDOW_PX + 2,) * 2, np.uint8))
    return np.clip((mean - FLAT) / (TEXTURED - FLAT), 0, 1).astype(np.float32)


def pattern(draw: np.random.Generator, height: int, width: int, size_px: float) -> Floats:
    """Return blurred noise with a deviation of 1."""
    taps = cv2.getGaussianKernel(7, size_px, cv2.CV_32F)
    taps /= np.linalg.norm(taps)
    return np.asarray(cv2.sepFilter2D(draw.standard_normal((height, width), np.float32), -1, taps, taps), np.float32)
