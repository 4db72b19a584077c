"""Estimate optical flow by dense inverse search (Kroeger et al. 2016), in the kernel."""

from collections.abc import Callable
from functools import lru_cache
from typing import Any

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import Filter, read_plane
from image_core.device.processor import default_threads
from image_core.images import ImageArray, to_eight_bit
from image_core.kernel.binding import Floats, allocate_aligned, pointer
from image_core.kernel.usable import shared_binding
from osediff_video.flow.warp import Flow

Estimator = Callable[[ImageArray, ImageArray], Flow]
"""From every pixel of the first image to where it is in the second, in its pixels. Both (H, W, 3) of one dtype."""

THREAD_CORES, MOST_FLOW_THREADS, THREADS_BYTES, BYTES_PER_PIXEL = 4, 8, 2 << 30, 200
"""One frame is matched for so many cores, as OpenCV uses several itself, up to so many, in so much memory."""

SMOOTHING_PX, TAPS = 1.3, 8  # aliasing and codec noise do not move with the scene
MIN_SIDE = 48  # OpenCV changes its settings for smaller images, and crashes on some narrow ones


def halve_luma(luma: NDArray[Any]) -> NDArray[np.uint8]:
    """Smooth and halve a plane of 8-bit code values with even sides: the grid of the compact network."""
    down, across = map(make_halving_filter, luma.shape)
    return read_plane(luma, down, across).compute(8)


@lru_cache(8)
def make_halving_filter(size: int) -> Filter:
    weights = np.exp(-0.5 * ((np.arange(TAPS) - (TAPS - 1) / 2) / SMOOTHING_PX) ** 2)
    starts = np.arange(0, size - 1, 2, dtype=np.int32) - (TAPS // 2 - 1)
    return Filter(starts, np.tile((weights / weights.sum()).astype(np.float32), (len(starts), 1)), is_shift=False)


def estimate_flow(current: NDArray[np.uint8], previous: NDArray[np.uint8]) -> Floats:
    """Return where each pixel of `current` is in `previous`, (2, h, w), right and down. Both are smoothed luma."""
    height, width = current.shape
    if min(height, width) < MIN_SIDE:
        padding = (0, max(0, MIN_SIDE - height)), (0, max(0, MIN_SIDE - width))
        flow = estimate_flow(np.pad(current, padding, "edge"), np.pad(previous, padding, "edge"))
        return np.ascontiguousarray(flow[:, :height, :width])
    if (binding := shared_binding()) is None:
        return estimate_with_opencv(current, previous)
    flow = np.empty((2, height, width), np.float32)
    scratch = allocate_aligned(binding.functions.flow_scratch(height, width))
    images = (pointer(image, np.uint8) for image in (current, previous))
    binding.functions.estimate_flow(*images, height, width, pointer(flow), pointer(scratch))
    return flow


def estimate_image_flow(source: ImageArray, target: ImageArray) -> Flow:
    """Do the same for RGB images, as an `Estimator`."""
    lumas = (
        cv2.GaussianBlur(cv2.cvtColor(to_eight_bit(one), cv2.COLOR_RGB2GRAY), (0, 0), 0.75) for one in (source, target)
    )
    return cv2.merge(list(estimate_flow(*lumas)))


def count_flow_threads(height: int, width: int) -> int:
    """Return how many frames of this size are matched or warped at once on this machine."""
    return max(
        1,
        min(
            default_threads() // THREAD_CORES,
            MOST_FLOW_THREADS,
            THREADS_BYTES // (BYTES_PER_PIXEL * max(1, height * width)),
        ),
    )


def estimate_with_opencv(current: NDArray[np.uint8], previous: NDArray[np.uint8]) -> Floats:
    """Do as `estimate_flow` without the kernel, several times more slowly."""
    estimator = cv2.DISOpticalFlow.create(cv2.DISOPTICAL_FLOW_PRESET_FAST)
    estimator.setFinestScale(0)
    estimator.setPatchStride(6)
    estimator.setGradientDescentIterations(6)
    estimator.setVariationalRefinementIterations(0)  # a third of the time for 0.01 dB
    return np.ascontiguousarray(estimator.calc(current, previous, None).transpose(2, 0, 1))
