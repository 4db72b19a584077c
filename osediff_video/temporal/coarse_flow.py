"""Estimate optical flow on half the grid of a luma plane, where the compact network works."""

from typing import Any

import cv2
import numpy as np
from numpy.typing import NDArray

SMOOTHING_PX = 1.2  # aliasing and codec noise do not move with the scene
MIN_SIDE = 48  # OpenCV changes its settings for smaller images, and crashes on some narrow ones


def flow_image(luma: NDArray[Any]) -> NDArray[np.uint8]:
    """Smooth and halve a plane of 8-bit code values with even sides, for `coarse_flow`."""
    smooth = cv2.GaussianBlur(luma.astype(np.float32, copy=False), (0, 0), SMOOTHING_PX)
    half = cv2.resize(smooth, (luma.shape[1] // 2, luma.shape[0] // 2), interpolation=cv2.INTER_AREA)
    return cv2.convertScaleAbs(half)


def coarse_flow(current: NDArray[np.uint8], previous: NDArray[np.uint8]) -> NDArray[np.float32]:
    """Return where each pixel of `current` is in `previous`, (2, h, w), right and down, in pixels of that grid.

    Dense inverse search (Kroeger et al. 2016). On a grid half as fine the network loses up to 0.3 dB on pans.
    """
    height, width = current.shape
    padding = (0, max(0, MIN_SIDE - height)), (0, max(0, MIN_SIDE - width))
    estimator = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
    estimator.setFinestScale(0)
    estimator.setPatchStride(6)
    estimator.setGradientDescentIterations(6)
    estimator.setVariationalRefinementIterations(0)  # a third of the time for 0.01 dB
    flow = estimator.calc(np.pad(current, padding, "edge"), np.pad(previous, padding, "edge"), None)
    return np.ascontiguousarray(flow[:height, :width].transpose(2, 0, 1))
