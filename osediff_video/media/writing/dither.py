"""Round 16-bit planes to 8 bits, with ordered dither where a smooth gradient would break into bands."""

from dataclasses import replace
from functools import lru_cache

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.types import Plane, Planes

BLOCK_PX, UNIT = 8, 256

FLAT, STEEP = 0.1, 1.5
"""In 8-bit code values from block to block: a gradient lies between them. Bars and flat graphics get no dither."""


def dithered(planes: Planes) -> Planes:
    y, u, v = map(with_pattern, (planes.y, planes.u, planes.v))
    return replace(planes, y=y, u=u, v=v).converted(8, planes.color, planes.subsampling, planes.siting)


def with_pattern(plane: Plane) -> Plane:
    samples = cv2.resize(plane, [-(-side // BLOCK_PX) for side in plane.shape[::-1]])
    near, far = (cv2.morphologyEx(samples, cv2.MORPH_GRADIENT, np.ones((side, side))) for side in (3, 7))
    # beside an edge, `far` is large in a flat area too
    is_gradient = (near < 2 * STEEP * UNIT) & (far > 6 * FLAT * UNIT) & (far < 6 * STEEP * UNIT)
    if not is_gradient.any():
        return plane
    mask = is_gradient.view(np.uint8).repeat(BLOCK_PX, 1).repeat(BLOCK_PX, 0)[: len(plane), : plane.shape[1]]
    return cv2.add(plane, pattern(*plane.shape) * mask, dtype=cv2.CV_16U)


@lru_cache(2)
def pattern(height: int, width: int) -> NDArray[np.int16]:
    """Return a Bayer matrix of less than half a code value.

    It stands still and has cells of two pixels: an encoder would spend more on a finer one, and keep less of it.
    """
    two = np.array([[0, 2], [3, 1]])
    four = 4 * np.tile(two, (2, 2)) + two.repeat(2, 0).repeat(2, 1)
    block = ((four - 7.5) * UNIT / 16).astype(np.int16).repeat(2, 0).repeat(2, 1)
    return np.tile(block, (-(-height // BLOCK_PX), -(-width // BLOCK_PX)))[:height, :width]
