"""Measure and change each column of a plane in one pass over memory. Without the kernel, NumPy computes the same."""

import numpy as np
from numpy.typing import NDArray

from image_core.kernel.binding import Floats
from image_core.kernel.usable import shared_binding

BLOCK_ROWS = 64
"""So many rows are summed in float32. Threads share whole blocks, so their number changes no bit."""


def sum_columns(plane: Floats, centres: Floats) -> NDArray[np.float64]:
    """Return the sums of each column's differences from its centre, and of their squares: (2, W)."""
    height, width = plane.shape
    sums = np.zeros((-(-height // BLOCK_ROWS), 2, width), np.float32)
    if is_packed(plane) and (binding := shared_binding()):
        arguments = plane, height, width, BLOCK_ROWS, centres, sums
        binding.by_rows("sum_columns", len(sums), 0, *arguments, samples=plane.size)
    else:
        for block, top in enumerate(range(0, height, BLOCK_ROWS)):
            differences = plane[top : top + BLOCK_ROWS] - centres
            sums[block] = differences.sum(0), np.square(differences).sum(0)
    return sums.sum(0, dtype=np.float64)


def scale_columns(plane: Floats, gains: Floats, offsets: Floats) -> None:
    """Multiply each column by its gain and add its offset, in place."""
    if is_packed(plane) and (binding := shared_binding()):
        binding.by_rows("scale_columns", len(plane), 0, plane, plane.shape[1], gains, offsets, samples=plane.size)
    else:
        plane *= gains
        plane += offsets


def is_packed(plane: Floats) -> bool:
    return plane.dtype == np.float32 and plane.flags.c_contiguous
