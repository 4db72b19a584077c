"""Resample a plane onto another grid, with the kernel or, with the same weights, with NumPy."""

from ctypes import Structure, byref, c_float, c_int, c_void_p
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from image_core.backends.kernel.binding import Floats, pointer
from image_core.backends.kernel.usable import shared_binding


class Filter(NamedTuple):
    """Make sample i of an axis from the samples from `starts[i]` on, weighted by `weights[i]`.

    is_shift: all have the same weights, and each starts one after the other. Otherwise they come in fours.
    """

    starts: NDArray[np.int32]
    weights: Floats
    is_shift: bool


class FilterPointers(Structure):
    _fields_ = (("starts", c_void_p), ("weights", c_void_p), ("count_taps_shift", c_int * 3))


class PlanePointers(Structure):
    _fields_ = (("samples", c_void_p), ("height_width_stride_size", c_int * 4))


def filtered(plane: NDArray[Any], down: Filter, across: Filter, gain: float, bit_depth: int | None) -> NDArray[Any]:
    """Return a plane of uint8, uint16 or float32, filtered and times `gain`. Past its edges it repeats.

    bit_depth: of the result, which is rounded and clipped; None for float32.
    """
    dtype = np.float32 if bit_depth is None else np.uint8 if bit_depth == 8 else np.uint16
    peak = (1 << (bit_depth or 0)) - 1
    if (binding := shared_binding()) is None:
        values = gain * along_rows(along_rows(plane, down).T, across).T
        return np.ascontiguousarray(values if bit_depth is None else values.clip(0, peak) + 0.5, dtype)
    plane = plane if plane.strides[1] == plane.itemsize else np.ascontiguousarray(plane)
    result = np.empty((len(down.starts), len(across.starts)), dtype)
    margin = int(max(0, -across.starts[0], across.starts[-1] + across.weights.shape[1] - plane.shape[1]))
    planes = [PlanePointers(p.ctypes.data, (*p.shape, p.strides[0] // p.itemsize, p.itemsize)) for p in (plane, result)]
    filters = [
        FilterPointers(pointer(axis.starts, np.int32), pointer(axis.weights), (*axis.weights.shape, axis.is_shift))
        for axis in (down, across)
    ]
    arguments = *map(byref, (*planes, *filters)), margin, c_float(gain), c_float(peak)
    binding.by_rows("resample", len(result), plane.shape[1] + 2 * margin + result.shape[1], *arguments)
    return result


def along_rows(plane: NDArray[Any], axis: Filter) -> Floats:
    result = np.zeros((len(axis.starts), plane.shape[1]), np.float32)
    for tap, weights in enumerate(axis.weights.T):
        result += weights[:, None] * plane.take(axis.starts + tap, axis=0, mode="clip")
    return result
