"""Give a restored plane the colours of its input: AdaIN (mean and deviation), wavelet (low frequencies), exact tones.

As in the published OSEDiff, after StableSR, https://arxiv.org/abs/2305.07015, section 3.4. Planes are float32 in 8-bit
code values. No sum goes through BLAS, whose rounding depends on the number of cores.
"""

from functools import lru_cache
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from image_core.arrays.expression import Filter, read_plane, sum_weighted
from image_core.arrays.filters import make_centred_filter
from image_core.arrays.placement import get_device, get_namespace, move, split_channels, stack, to_host
from image_core.images import LUMA, ImageArray
from image_core.step import Array

Floats = NDArray[np.float32]

TONE_BLOCK_PX = 16
"""Tones are means over blocks of this many pixels of the output, four of the input at four times its size."""

BISECTIONS = 24
"""Halvings of the range from black to white: less than a 16-bit code value is left."""

WAVELET_LEVELS = 5
LEAST_VARIANCE = 1e-5 * 255**2


class ColorStats(NamedTuple):
    """Hold how statistics change before an image is given them, by channel.

    shift: in parts of white. gain: a factor.
    """

    shift: tuple[float, ...]
    gain: tuple[float, ...]


def fix_colors(
    result: Floats,
    reference: Floats,
    fix: str,
    keeps_tones: bool,
    stats: ColorStats | None = None,
    least_variance: float = LEAST_VARIANCE,
) -> None:
    """Apply `fix_plane_colors` to an image in place. Both are (H, W, 3) in [-1, 1]."""
    if fix == "none" and not keeps_tones:
        return
    for channel in range(3):
        own, wanted = (((read_plane(image[..., channel]) + 1) * 127.5).compute() for image in (result, reference))
        change = (stats.shift[channel], stats.gain[channel]) if stats else (0.0, 1.0)
        result[..., channel] = fix_plane_colors(own, wanted, fix, keeps_tones, change, least_variance) / 127.5 - 1


def fix_plane_colors(
    plane: Floats,
    reference: Floats,
    fix: str,
    keeps_tones: bool,
    change: tuple[float, float] = (0.0, 1.0),
    least_variance: float = LEAST_VARIANCE,
) -> Floats:
    """Give a plane the colours of `reference`, which for AdaIN may have another size.

    change: shift, in parts of white, and gain of AdaIN's target.
    """
    if fix == "adain":
        _, deviations, own = measure_moments(plane)
        mean, _, target = measure_moments(reference)
        gain = float(change[1]) * ((target + least_variance) / (own + least_variance)) ** 0.5
        plane = deviations * gain + (mean + 255 * float(change[0]))
    elif fix == "wavelet":
        plane = plane + extract_low_frequencies(reference - plane)
    if keeps_tones:
        return move(match_tones(to_host(plane), to_host(reference)), get_device(plane))
    return plane


def measure_moments(plane: Floats) -> tuple[Array, Floats, Array]:
    """Return the mean, the deviations from it and the unbiased variance, all where the plane is."""
    xp = get_namespace(plane)
    mean = xp.asarray(plane.mean(dtype=xp.float64), dtype=xp.float32)
    deviations = plane - mean
    return mean, deviations, (deviations * deviations).sum() / max(1, len(plane) * plane.shape[1] - 1)


def match_tones(plane: Floats, reference: Floats) -> Floats:
    """Return a plane with the block means of `reference`, within black and white.

    A smooth correction is added, interpolated between the blocks, whose own means are exactly what is missing. Where
    detail then reaches beyond black or white, it is clipped and its block shifted until the mean is right again.
    """
    (height, width), target = plane.shape, average_blocks(reference, TONE_BLOCK_PX)
    lacking = np.einsum("ij,jk->ik", invert_interpolation(height), target - average_blocks(plane, TONE_BLOCK_PX))
    lacking = np.einsum("ik,lk->il", lacking, invert_interpolation(width))
    corrected = np.full([TONE_BLOCK_PX * side for side in target.shape], np.nan, np.float32)
    corrected[:height, :width] = plane + resize_bilinear(lacking, *corrected.shape)[:height, :width]
    blocks = corrected.reshape(len(target), TONE_BLOCK_PX, -1, TONE_BLOCK_PX).swapaxes(1, 2)
    if (beyond := (np.abs(blocks - 127.5) > 127.5).any((2, 3))).any():
        blocks[beyond] = refill_blocks(blocks[beyond], target[beyond][:, None, None])
    return corrected[:height, :width]


def refill_blocks(blocks: Floats, means: Floats) -> Floats:
    """Shift each block until, clipped, it has its mean. NaN is outside the frame."""
    inside, shift, step = ~np.isnan(blocks), np.zeros_like(means), 255 + float(np.nanmax(np.abs(blocks)))
    sums = means * inside.sum((1, 2), keepdims=True, dtype=np.float32)
    for _ in range(BISECTIONS):
        step /= 2
        is_dark = (blocks + shift).clip(0, 255).sum((1, 2), keepdims=True, where=inside) < sums
        shift += np.where(is_dark, step, -step)
    return (blocks + shift).clip(0, 255)


@lru_cache(8)
def invert_interpolation(side: int) -> Floats:
    """Return the matrix from block means along one side to the values whose linear interpolation has them."""
    count = -(-side // TONE_BLOCK_PX)
    interpolation = resize_bilinear(np.eye(count, dtype=np.float32), count * TONE_BLOCK_PX, count)[:side]
    return np.asarray(np.linalg.inv(average_rows(interpolation, TONE_BLOCK_PX).astype(np.float64)), np.float32)


def average_blocks(plane: Floats, side: int) -> Floats:
    """Return means over blocks; those at the right and bottom edge may be smaller."""
    return average_rows(average_rows(plane, side).T, side).T


def average_rows(plane: Floats, count: int) -> Floats:
    if get_device(plane) and not len(plane) % count:  # one operation, where the loop would launch hundreds
        return plane.reshape(-1, count, plane.shape[1]).mean(1)
    return np.stack([plane[top : top + count].mean(0) for top in range(0, len(plane), count)])


def extract_low_frequencies(plane: Array) -> Array:
    """Return what five a-trous levels of a 3 x 3 binomial filter leave."""
    for level in range(WAVELET_LEVELS):
        plane = smooth_plane(plane, 2**level)
    return plane


def smooth_plane(plane: Floats, step: int) -> Floats:
    """Apply the 3 x 3 binomial filter with holes of `step`."""
    return read_plane(plane, *(make_binomial_filter(side, step) for side in plane.shape)).compute()


@lru_cache(4 * WAVELET_LEVELS)
def make_binomial_filter(samples: int, step: int) -> Filter:
    taps = np.zeros(2 * step + 1, np.float32)
    taps[::step] = 0.25, 0.5, 0.25
    return make_centred_filter(taps, samples)


def resize_bilinear(plane: Floats, height: int, width: int) -> Floats:
    return np.asarray(Image.fromarray(plane).resize((width, height), Image.Resampling.BILINEAR))


def grey_as(source: ImageArray, result: ImageArray) -> ImageArray:
    """Return the luma of an RGB result in all channels where the source is exactly grey, else the result."""
    if not (np.array_equal(source[..., 0], source[..., 1]) and np.array_equal(source[..., 1], source[..., 2])):
        return result
    return stack(3 * [sum_weighted(split_channels(result), LUMA).compute(8 * result.itemsize)], -1)
