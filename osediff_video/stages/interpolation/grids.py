"""Resize and sample the arrays of frame interpolation. Vectors are (x, y), in pixels of the working size."""

from typing import Any

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.flow.warp import get_positions

Array = NDArray[Any]

CELL_PX = 4
"""Motion has one vector for each cell of this side."""


def halve_image(image: Array) -> Array:
    return cv2.resize(image, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA)


def double_image(image: Array) -> Array:
    return cv2.resize(image, None, fx=2, fy=2, interpolation=cv2.INTER_LINEAR)


def displace_grid(vectors: Array, gain: float) -> Array:
    """Return the positions that `gain` times the vectors point to."""
    return cv2.scaleAdd(vectors, gain, get_positions(*vectors.shape[:2]))


def sample_image(image: Array, places: Array) -> Array:
    return cv2.remap(image, places, None, cv2.INTER_LINEAR, borderMode=cv2.BORDER_REPLICATE)


def compute_l1_norm(vectors: Array) -> Array:
    return np.abs(vectors[..., 0]) + np.abs(vectors[..., 1])


def compress_values(values: Array, unit: float) -> Array:
    """Scale values for the network: linear up to `unit`, then as the square root."""
    return values / np.sqrt(np.abs(values) * (4 * unit) + 4 * unit**2)


def compare_pixels(first: Array, second: Array) -> Array:
    """Return the matching cost of two pictures with Y, U, V and a fourth channel, in 8 bits."""
    y, u, v, _ = cv2.split(cv2.absdiff(first, second))
    return cv2.addWeighted(y, 1, cv2.add(u, v), 1.5, 0)
