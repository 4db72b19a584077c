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
    mask = is_gradient.astype(np.uint16).repeat(BLOCK_PX, 1)[:, None]  # NumPy is slow with mixed types, OpenCV too
    offsets = (pattern(mask.shape[2]) * mask).reshape(-1, mask.shape[2])[: len(plane), : plane.shape[1]]
    result = plane.clip(UNIT // 2 - 1, 65536 - UNIT // 2)
    return np.add(result, offsets, out=result)


@lru_cache(2)
def pattern(width: int) -> NDArray[np.uint16]:
    """Return a row of Bayer matrices of less than half a code value, in two's complement.

    It stands still and has cells of two pixels: an encoder would spend more on a finer one, and keep less of it.
    """
    two = np.array([[0, 2], [3, 1]])
    four = 4 * np.tile(two, (2, 2)) + two.repeat(2, 0).repeat(2, 1)
    block = ((four - 7.5) * UNIT / 16).astype(np.int16).repeat(2, 0).repeat(2, 1)
    return np.tile(block, (1, width // BLOCK_PX)).view(np.uint16)
