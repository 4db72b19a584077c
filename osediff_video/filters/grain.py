"""Add fine luma grain, which hides the waxy look of restored skin and foliage."""

from collections.abc import Iterator
from dataclasses import replace

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import white_of
from osediff_video.options import VideoOptions
from osediff_video.stage import Stage
from osediff_video.types import Frame, Planes

Floats = NDArray[np.float32]

SIZE_PX, SIZE_PER_SCALE = 0.3, 0.1
"""The blur of the grain, in output pixels: 0.5 at x2 and 0.7 at x4."""

FLAT, TEXTURED = 0.1, 0.4
"""The source's mean curvature, in 8-bit code values, at which the grain starts and from which it is complete."""

WINDOW_PX = 15


class Grain(Stage):
    """Add grain that is strongest in the midtones, and depends on the frame's number and timestamp alone."""

    def __init__(self, options: VideoOptions) -> None:
        self.amount = options.grain

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame in frames:
            source, samples = luma_of(frame.source), frame.samples
            height, width = frame.size
            draw = np.random.default_rng([frame.index, frame.pts % 2**63])
            weight = self.amount * texture(source) * np.sqrt(4 * source * (1 - source)) / 255
            grain = pattern(draw, height, width, SIZE_PX + SIZE_PER_SCALE * height / len(source))
            grain *= cv2.resize(weight, (width, height))
            yield replace(frame, pixels=brightened(samples, grain))


def luma_of(frame: Frame) -> Floats:
    """Return luma from 0 for black to 1 for white."""
    if (planes := frame.planes) is None:
        return cv2.cvtColor(frame.values, cv2.COLOR_RGB2GRAY).clip(0, 1).astype(np.float32)
    coding = planes.color.coding(planes.bit_depth)[0]
    return ((planes.y - np.float32(coding[3])) / np.float32(coding[:3].sum())).clip(0, 1)


def texture(luma: Floats) -> Floats:
    """Return 1 where the source has texture or noise, and 0 where it is flat, as in bars, titles and drawings."""
    # the clip keeps an edge from counting for the flat areas beside it
    curvature = np.minimum(255 * np.abs(cv2.Laplacian(luma, cv2.CV_32F)), 1)
    mean = cv2.erode(cv2.blur(curvature, (WINDOW_PX, WINDOW_PX)), np.ones((3, 3), np.uint8))
    return np.clip((mean - FLAT) / (TEXTURED - FLAT), 0, 1).astype(np.float32)


def pattern(draw: np.random.Generator, height: int, width: int, size_px: float) -> Floats:
    """Return blurred noise with a deviation of 1."""
    taps = cv2.getGaussianKernel(7, size_px, cv2.CV_32F)
    taps /= np.linalg.norm(taps)
    return np.asarray(cv2.sepFilter2D(draw.standard_normal((height, width), np.float32), -1, taps, taps), np.float32)


def brightened(samples: NDArray[np.uint8] | NDArray[np.uint16] | Planes, change: Floats) -> NDArray[np.uint16] | Planes:
    """Add to the luma, in parts of white. The result has 16 bits, so that weak grain is not rounded away."""
    if isinstance(samples, Planes):
        deep = samples.converted(16, samples.color, samples.subsampling, samples.siting)
        gain = deep.color.coding(16)[0, :3].sum()
        return replace(deep, y=np.asarray(cv2.addWeighted(deep.y, 1, change, gain, 0, dtype=cv2.CV_16U), np.uint16))
    gain = 65535 / white_of(samples)
    return np.asarray(cv2.addWeighted(samples, gain, cv2.merge([change] * 3), 65535, 0, dtype=cv2.CV_16U), np.uint16)
