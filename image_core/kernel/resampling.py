"""Resample a plane onto another grid, with the kernel or, with the same weights, with NumPy."""

import math
from ctypes import Structure, byref, c_float, c_int, c_void_p
from functools import lru_cache
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from image_core.kernel.binding import Floats, pointer
from image_core.kernel.usable import shared_binding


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


def apply_filters(
    plane: NDArray[Any], down: Filter, across: Filter, gain: float, bit_depth: int | None
) -> NDArray[Any]:
    """Return a plane of uint8, uint16 or float32, filtered and times `gain`. Past its edges it repeats.

    bit_depth: of the result, which is rounded and clipped; None for float32.
    """
    if len(down.starts) >= 2 * len(plane) and not across.is_shift:  # the slower pass gets the fewer rows
        plane = apply_filters(plane, make_identity_filter(len(plane)), across, 1, None)
        across = make_identity_filter(plane.shape[1])
    dtype = np.float32 if bit_depth is None else np.uint8 if bit_depth == 8 else np.uint16
    peak = (1 << (bit_depth or 0)) - 1
    if (binding := shared_binding()) is None:
        values = gain * filter_rows(filter_rows(plane, down).T, across).T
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


def filter_rows(plane: NDArray[Any], axis: Filter) -> Floats:
    result = np.zeros((len(axis.starts), plane.shape[1]), np.float32)
    for tap, weights in enumerate(axis.weights.T):
        result += weights[:, None] * plane.take(axis.starts + tap, axis=0, mode="clip")
    return result


def stretch_mask(mask: Floats, shape: tuple[int, ...]) -> Floats:
    """Resize a mask bilinearly, several times as fast as Pillow."""
    down, across = map(make_linear_filter, mask.shape, shape)
    return apply_filters(mask, down, across, 1, None)


@lru_cache(16)
def make_linear_filter(old: int, new: int) -> Filter:
    starts, shares = np.divmod((np.arange(new) + 0.5) * old / new - 0.5, 1)
    weights = np.maximum(1 - np.abs(np.arange(4) - shares[:, None]), 0)
    return Filter(starts.astype(np.int32), weights.astype(np.float32), is_shift=False)


def resample_bicubic(image: NDArray[Any], size: tuple[int, int], gain: float = 1) -> Floats:
    """Resize (H, W) or (H, W, C) with Pillow's bicubic filter, without rounding or clipping."""
    if image.shape[:2] == size:
        return np.multiply(image, gain, dtype=np.float32)
    channels = image[0, 0].size
    down, across = make_bicubic_filter(len(image), size[0], 1), make_bicubic_filter(image.shape[1], size[1], channels)
    rows = image.reshape(len(image), -1)
    return apply_filters(rows, down, across, gain, None).reshape(*size, *image.shape[2:])


def make_centred_filter(taps: Floats, samples: int, stride: int = 1) -> Filter:
    """Return the filter that centres an odd number of taps on every `stride`th sample."""
    starts = stride * np.arange(samples, dtype=np.int32) - len(taps) // 2
    weights = taps if stride == 1 else np.pad(taps, (0, -len(taps) % 4))
    return Filter(starts, np.tile(weights, (samples, 1)), is_shift=stride == 1)


@lru_cache(16)
def make_identity_filter(samples: int) -> Filter:
    return make_centred_filter(np.ones(1, np.float32), samples)


@lru_cache(16)
def make_bicubic_filter(old: int, new: int, channels: int) -> Filter:
    """Return the weights for an axis along which the samples of so many channels alternate."""
    width, centres = max(1, old / new), (np.arange(new)[:, None] + 0.5) * old / new - 0.5
    places = np.floor(centres - 2 * width) + 1 + np.arange(4 * math.ceil(width))
    taps = evaluate_cubic((places - centres) / width) * (places >= 0) * (places < old)
    weights = np.zeros((new, channels * taps.shape[1]), np.float32)
    weights[:, ::channels] = taps / taps.sum(1, keepdims=True)
    starts = (channels * places[:, :1] + np.arange(channels)).ravel()
    return Filter(starts.astype(np.int32), weights.repeat(channels, 0), is_shift=False)


def evaluate_cubic(distance: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return Pillow's bicubic filter, with a = -0.5."""
    x, a = np.abs(distance), -0.5
    near = ((a + 2) * x - (a + 3)) * x * x + 1
    far = (((x - 5) * x + 8) * x - 4) * a
    return np.where(x < 1, near, np.where(x < 2, far, 0.0))
