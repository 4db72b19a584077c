"""Round 16-bit planes to 8 bits, with ordered dither where a smooth gradient would break into bands."""

from dataclasses import replace
from functools import lru_cache

import numpy as np

from image_core.arrays.expression import Expression, read_plane
from image_core.arrays.filters import make_repeating_filter, pick_rows
from image_core.arrays.placement import may_have_any
from osediff_video.opencv import measure_range, resize
from osediff_video.types import Plane, Planes
from osediff_video.types.color import get_conversion

BLOCK_PX, UNIT = 8, 256

FLAT, STEEP = 0.1, 1.5
"""In 8-bit code values from block to block: a gradient lies between them. Bars and flat graphics get no dither."""


def dithered(planes: Planes) -> Planes:
    matrix = get_conversion(planes.color, planes.bit_depth, planes.color, 8)
    yuv = planes.y, planes.u, planes.v
    samples = [resize(plane, [-(-side // BLOCK_PX) for side in plane.shape]) for plane in yuv]
    patterned = map(with_pattern, yuv, samples)
    y, u, v = ((plane * matrix[i, i] + matrix[i, 3]).compute(8) for i, plane in enumerate(patterned))
    return replace(planes, y=y, u=u, v=v, bit_depth=8)


def with_pattern(plane: Plane, samples: Plane) -> Expression:
    """Add the pattern where a plane has a gradient. samples: one for each block."""
    near, far = (measure_range(samples, side) for side in (3, 7))
    # beside an edge, `far` is large in a flat area too
    is_gradient = (near < 2 * STEEP * UNIT) & (far > 6 * FLAT * UNIT) & (far < 6 * STEEP * UNIT)
    if not may_have_any(is_gradient):
        return read_plane(plane)
    mask = read_plane(is_gradient, *(make_repeating_filter(side, BLOCK_PX) for side in plane.shape))
    return mask * pattern(*plane.shape) + plane


@lru_cache(2)
def pattern(height: int, width: int) -> Expression:
    """Return a Bayer matrix of less than half a code value.

    It stands still and has cells of two pixels: an encoder would spend more on a finer one, and keep less of it.
    """
    two = np.array([[0, 2], [3, 1]])
    four = 4 * np.tile(two, (2, 2)) + two.repeat(2, 0).repeat(2, 1)
    block = ((four - 7.5) * UNIT / 16).astype(np.float32).repeat(2, 0).repeat(2, 1)
    return pick_rows(np.tile(block, -(-width // BLOCK_PX))[:, :width], np.arange(height) % BLOCK_PX)
