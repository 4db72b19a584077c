"""Make the filters that resample a plane onto another grid."""

import math
from collections.abc import Callable, Sequence
from functools import lru_cache, partial
from typing import Any

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import Expression, Filter, read_plane
from image_core.arrays.placement import get_device, get_rows
from image_core.kernel.binding import Floats

Kernel = Callable[[NDArray[np.float64]], NDArray[np.float64]]
"""The weight of a sample at each distance."""


def stretch(mask: NDArray[Any], shape: Sequence[int], channels: int = 1) -> Expression:
    """Resize a plane bilinearly. channels: each sample is repeated so often, as in the rows of an image."""
    return read_plane(
        mask, make_linear_filter(len(mask), shape[0]), make_linear_filter(mask.shape[1], shape[1], channels)
    )


def stretch_mask(mask: Floats, shape: Sequence[int]) -> Floats:
    return stretch(mask, shape).compute()


def pick_rows(plane: NDArray[Any], rows: NDArray[np.integer]) -> Expression:
    """Read `plane[rows]` without a copy."""
    return read_plane(plane, make_picking_filter(rows))


def make_picking_filter(rows: NDArray[np.integer]) -> Filter:
    return Filter(rows.astype(np.int32), np.ones((len(rows), 1), np.float32), is_shift=False)


def make_repeating_filter(samples: int, times: int) -> Filter:
    """Return the filter that makes so many samples by repeating each."""
    return make_nearest_filter(samples / times, samples)


@lru_cache(16)
def make_nearest_filter(old: float, new: int) -> Filter:
    weights = np.tile(np.array([1, 0, 0, 0], np.float32), (new, 1))
    return Filter((np.arange(new) * old // new).astype(np.int32), weights, is_shift=False)


@lru_cache(64)
def make_linear_filter(old: int, new: int, channels: int = 1) -> Filter:
    starts, shares = np.divmod((np.arange(new).repeat(channels) + 0.5) * old / new - 0.5, 1)
    offsets = np.arange(4) - shares[:, None]
    weights = np.maximum(1 - np.abs(offsets), 0)
    return Filter(starts.astype(np.int32), weights.astype(np.float32), is_shift=False)


def read_bicubic(image: NDArray[Any], size: Sequence[int]) -> Expression:
    """Resize (H, W) with Pillow's bicubic filter, or (H, W, C) as a plane in which the channels alternate."""
    (height, width), rows = image.shape[:2], get_rows(image)
    if (height, width) == tuple(size):
        return read_plane(rows)
    across = make_bicubic_filter(width, size[1], math.prod(image.shape[2:]))
    return read_plane(rows, make_bicubic_filter(height, size[0], 1), across)


def resample_bicubic(image: NDArray[Any], size: tuple[int, int], gain: float = 1) -> Floats:
    """Resize (H, W) or (H, W, C) with Pillow's bicubic filter, without rounding or clipping."""
    return (read_bicubic(image, size) * gain).compute().reshape(*size, *image.shape[2:])


def make_centred_filter(taps: Floats, samples: int, stride: int = 1) -> Filter:
    """Return the filter that centres an odd number of taps on every `stride`th sample."""
    starts = stride * np.arange(samples, dtype=np.int32) - len(taps) // 2
    weights = taps if stride == 1 else np.pad(taps, (0, -len(taps) % 4))
    return Filter(starts, np.tile(weights, (samples, 1)), is_shift=stride == 1)


@lru_cache(64)
def make_mirroring_filter(taps: tuple[float, ...], samples: int) -> Filter:
    """Return the filter that centres an odd number of taps on each sample, and mirrors the plane about its last one."""
    reach = len(taps) // 2
    mirrored = np.pad(np.arange(samples), reach, "reflect")
    starts = np.arange(samples, dtype=np.int32) - reach
    weights = np.zeros((samples, len(taps) + -len(taps) % 4), np.float32)
    for number, tap in enumerate(taps):
        weights[np.arange(samples), mirrored[number : number + samples] - starts] += tap
    return Filter(starts, weights, is_shift=False)


@lru_cache(64)
def make_bicubic_filter(old: int, new: int, channels: int, a: float = -0.5) -> Filter:
    """Return the weights for an axis along which the samples of so many channels alternate. a: see `evaluate_cubic`."""
    return make_resizing_filter(old, new, channels, partial(evaluate_cubic, a=a), lobes=2)


@lru_cache(64)
def make_lanczos_filter(old: int, new: int, channels: int) -> Filter:
    """Do as `make_bicubic_filter` for Pillow's Lanczos filter."""
    return make_resizing_filter(old, new, channels, evaluate_lanczos, lobes=3)


@lru_cache(16)
def make_fixed_point_filter(old: int, new: int, channels: int) -> Filter:
    """Do as `make_bicubic_filter`, with the weights that Pillow has for images of 8 bits."""
    return make_resizing_filter(old, new, channels, evaluate_cubic, lobes=2, bits=22)


def make_resizing_filter(old: int, new: int, channels: int, kernel: Kernel, lobes: int, bits: int = 0) -> Filter:
    """Return Pillow's filter, which leaves out the taps past the edges."""
    places, taps = sample_kernel(kernel, lobes, (np.arange(new) + 0.5) * old / new - 0.5, old / new)
    return interleave_taps(places, taps * (places >= 0) * (places < old), channels, bits)


def make_shifting_filter(kernel: Kernel, lobes: int, centres: NDArray[Any], step: float) -> Filter:
    """Return the filter for samples at `centres`, which are `step` apart. Past its edges the plane repeats."""
    places, taps = sample_kernel(kernel, lobes, centres, step)
    taps = taps[:, : 2 * lobes] if step == 1 else taps
    weights = taps / taps.sum(1, keepdims=True)
    return Filter(places[:, 0].astype(np.int32), weights.astype(np.float32), is_shift=bool(step == 1))


def sample_kernel(kernel: Kernel, lobes: int, centres: NDArray[Any], step: float) -> tuple[NDArray[Any], NDArray[Any]]:
    """Return the places and the weights of the taps around each centre, in fours. A reduction widens the kernel."""
    width = max(1, step)
    starts = centres[:, None] - lobes * width
    places = np.floor(starts) + 1 + np.arange(4 * math.ceil(lobes * width / 2))
    return places, kernel((places - centres[:, None]) / width)


def interleave_taps(places: NDArray[Any], taps: NDArray[Any], channels: int, bits: int = 0) -> Filter:
    """Return the filter with these taps, normalized, for each of the alternating channels. bits: of fixed point."""
    taps = taps / taps.sum(1, keepdims=True)
    weights = np.zeros((len(taps), channels * taps.shape[1]), np.float32)
    weights[:, ::channels] = np.rint(taps * 2**bits) / 2**bits if bits else taps
    starts = (channels * places[:, :1] + np.arange(channels)).ravel()
    return Filter(starts.astype(np.int32), weights.repeat(channels, 0), is_shift=False)


def evaluate_lanczos(distance: NDArray[np.float64], lobes: int = 3) -> NDArray[np.float64]:
    return np.sinc(distance) * np.sinc(distance / lobes) * (np.abs(distance) < lobes)


def evaluate_cubic(distance: NDArray[np.float64], a: float = -0.5) -> NDArray[np.float64]:
    """Return the bicubic filter. a: -0.5 is Pillow's, -0.75 OpenCV's."""
    x = np.abs(distance)
    near = ((a + 2) * x - (a + 3)) * x * x + 1
    far = (((x - 5) * x + 8) * x - 4) * a
    return np.where(x < 1, near, np.where(x < 2, far, 0.0))


def blur(plane: NDArray[Any], sigma_down: float, sigma_across: float) -> Expression:
    return read_plane(plane, *map(make_gaussian, plane.shape, (sigma_down, sigma_across)))


@lru_cache(64)
def make_gaussian(samples: int, sigma: float) -> Filter:
    return make_centred_filter(make_gaussian_taps(sigma), samples)


def make_gaussian_taps(sigma: float) -> Floats:
    reach = math.ceil(2.5 * sigma)
    taps = np.exp(-np.square(np.arange(-reach, reach + 1) / sigma) / 2).astype(np.float32)
    return np.divide(taps, taps.sum())


def correlate(plane: NDArray[Any], down: Floats, across: Floats) -> Expression:
    """Centre an odd number of taps on each sample. Unlike the weights of a `Filter`, they can be a step's inputs."""
    if get_device(plane) is None:
        return read_plane(plane, *map(make_centred_filter, (down, across), plane.shape))
    from image_core.arrays.on_torch import correlate_rows

    return read_plane(correlate_rows(correlate_rows(plane.T, across).T, down))


def read_box_mean(plane: NDArray[Any], side: int) -> Expression:
    return read_plane(plane, *(make_mean_filter(samples, side) for samples in plane.shape))


@lru_cache(64)
def make_mean_filter(samples: int, period: int) -> Filter:
    """Return the centred mean over one period."""
    taps = np.convolve(np.ones(period), [1] if period % 2 else [0.5, 0.5]).astype(np.float32) / np.float32(period)
    return make_centred_filter(taps, samples)


def read_area_mean(image: NDArray[Any], size: Sequence[int]) -> Expression:
    """Do as `read_bicubic`, by averaging. OpenCV is fast at that only where it halves both sides."""
    across = make_area_filter(image.shape[1], size[1], math.prod(image.shape[2:]))
    return read_plane(get_rows(image), make_area_filter(len(image), size[0], 1), across)


@lru_cache(64)
def make_area_filter(old: int, new: int, channels: int) -> Filter:
    edges = np.arange(new + 1)[:, None] * old / new
    begins, ends = edges[:-1], edges[1:]
    taps = int((np.ceil(ends) - np.floor(begins)).max())
    places = np.floor(begins) + np.arange(taps + -taps % 4)
    overlaps = (np.minimum(places + 1, ends) - np.maximum(places, begins)).clip(0)
    return interleave_taps(places, overlaps, channels)
