"""Estimate optical flow on half the grid of a luma plane, where the compact network works."""

from functools import lru_cache
from typing import Any

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.backends.kernel.binding import Floats, aligned, pointer
from image_core.backends.kernel.resampling import Filter, filtered
from image_core.backends.kernel.usable import shared_binding

SMOOTHING_PX, TAPS = 1.3, 8  # aliasing and codec noise do not move with the scene
MIN_SIDE = 48  # OpenCV changes its settings for smaller images, and crashes on some narrow ones


def flow_image(luma: NDArray[Any]) -> NDArray[np.uint8]:
    """Smooth and halve a plane of 8-bit code values with even sides, for `coarse_flow`."""
    down, across = map(halving, luma.shape)
    return filtered(luma, down, across, 1.0, 8)


@lru_cache(8)
def halving(size: int) -> Filter:
    weights = np.exp(-0.5 * ((np.arange(TAPS) - (TAPS - 1) / 2) / SMOOTHING_PX) ** 2)
    starts = np.arange(0, size - 1, 2, dtype=np.int32) - (TAPS // 2 - 1)
    return Filter(starts, np.tile((weights / weights.sum()).astype(np.float32), (len(starts), 1)), is_shift=False)


def coarse_flow(current: NDArray[np.uint8], previous: NDArray[np.uint8]) -> Floats:
    """Return where each pixel of `current` is in `previous`, (2, h, w), right and down, in pixels of that grid.

    Dense inverse search (Kroeger et al. 2016). On a grid half as fine the network loses up to 0.3 dB on pans.
    """
    height, width = current.shape
    if min(height, width) < MIN_SIDE:
        padding = (0, max(0, MIN_SIDE - height)), (0, max(0, MIN_SIDE - width))
        flow = coarse_flow(np.pad(current, padding, "edge"), np.pad(previous, padding, "edge"))
        return np.ascontiguousarray(flow[:, :height, :width])
    if (binding := shared_binding()) is None:
        return opencv_flow(current, previous)
    flow, scratch = np.empty((2, height, width), np.float32), aligned(binding.functions.flow_scratch(height, width))
    images = (pointer(image, np.uint8) for image in (current, previous))
    binding.functions.estimate_flow(*images, height, width, pointer(flow), pointer(scratch))
    return flow


def opencv_flow(current: NDArray[np.uint8], previous: NDArray[np.uint8]) -> Floats:
    """Do the same without the kernel, several times more slowly."""
    estimator = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
    estimator.setFinestScale(0)
    estimator.setPatchStride(6)
    estimator.setGradientDescentIterations(6)
    estimator.setVariationalRefinementIterations(0)  # a third of the time for 0.01 dB
    return np.ascontiguousarray(estimator.calc(current, previous, None).transpose(2, 0, 1))
