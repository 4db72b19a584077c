"""Compute the adaptive strength and the colour fixes on single planes, with NumPy.

Planes are float32 in 8-bit code values. image_core/color.py and local_strength/degradation.py explain the methods, and
compute the same on tensors. No sum goes through BLAS, whose rounding depends on the number of cores.
"""

from functools import lru_cache
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray
from PIL import Image

Floats = NDArray[np.float32]

TONE_BLOCK_PX = 16
"""Tones are means over blocks of this many pixels of the output, four of the input at four times its size."""

BISECTIONS = 24
"""Halvings of the range from black to white: less than a 16-bit code value is left."""

WAVELET_LEVELS, WINDOW_PX = 5, 17
BLURRED_BELOW, BLURRED_OCTAVES = -0.25, 1.25
NOISY_ABOVE, NOISY_OCTAVES = 1.5, 1.0
LEAST_VARIANCE = 1e-5 * 255**2


class ColorStats(NamedTuple):
    """Hold how statistics change before an image is given them, by channel.

    shift: in parts of white. gain: a factor.
    """

    shift: tuple[float, ...]
    gain: tuple[float, ...]


def degradation(luma: Floats) -> Floats:
    """Return how blurred or noisy each place is: 0 is sharp and clean."""
    once = smooth(luma, 1)
    fine, coarse = (window_mean(detail**2) + 0.25 for detail in (luma - once, once - smooth(once, 2)))
    rho = np.log2(fine / coarse)
    blurred, noisy = (BLURRED_BELOW - rho) / BLURRED_OCTAVES, (rho - NOISY_ABOVE) / NOISY_OCTAVES
    return np.asarray(np.maximum(blurred, noisy).clip(0, 1), np.float32)


def with_colors_of(
    plane: Floats, reference: Floats, fix: str, keeps_tones: bool, change: tuple[float, float] = (0.0, 1.0)
) -> Floats:
    """Give a plane the colours of `reference`. change: shift, in parts of white, and gain of AdaIN's target."""
    if fix == "adain":
        own, target = (float(one.var(dtype=np.float64, ddof=1)) + LEAST_VARIANCE for one in (plane, reference))
        mean = float(reference.mean(dtype=np.float64)) + 255 * change[0]
        plane = (plane - float(plane.mean(dtype=np.float64))) * (change[1] * (target / own) ** 0.5) + mean
    elif fix == "wavelet":
        difference = reference - plane
        for level in range(WAVELET_LEVELS):
            difference = smooth(difference, 2**level)
        plane = plane + difference
    return with_tones_of(plane, reference) if keeps_tones else plane


def with_tones_of(plane: Floats, reference: Floats) -> Floats:
    """Return a plane with the block means of `reference`, within black and white."""
    (height, width), target = plane.shape, block_means(reference, TONE_BLOCK_PX)
    lacking = np.einsum("ij,jk->ik", unmixing(height), target - block_means(plane, TONE_BLOCK_PX))
    lacking = np.einsum("ik,lk->il", lacking, unmixing(width))
    corrected = np.full([TONE_BLOCK_PX * side for side in target.shape], np.nan, np.float32)
    corrected[:height, :width] = plane + bilinear(lacking, *corrected.shape)[:height, :width]
    blocks = corrected.reshape(len(target), TONE_BLOCK_PX, -1, TONE_BLOCK_PX).swapaxes(1, 2)
    if (beyond := (np.abs(blocks - 127.5) > 127.5).any((2, 3))).any():
        blocks[beyond] = refilled(blocks[beyond], target[beyond][:, None, None])
    return corrected[:height, :width]


def refilled(blocks: Floats, means: Floats) -> Floats:
    """Shift each block until, clipped, it has its mean. NaN is outside the frame."""
    inside, shift, step = ~np.isnan(blocks), np.zeros_like(means), 255 + float(np.nanmax(np.abs(blocks)))
    sums = means * inside.sum((1, 2), keepdims=True, dtype=np.float32)
    for _ in range(BISECTIONS):
        step /= 2
        is_dark = (blocks + shift).clip(0, 255).sum((1, 2), keepdims=True, where=inside) < sums
        shift += np.where(is_dark, step, -step)
    return (blocks + shift).clip(0, 255)


@lru_cache(8)
def unmixing(side: int) -> Floats:
    """Return the matrix from block means along one side to the values whose linear interpolation has them."""
    count = -(-side // TONE_BLOCK_PX)
    interpolation = bilinear(np.eye(count, dtype=np.float32), count * TONE_BLOCK_PX, count)[:side]
    return np.asarray(np.linalg.inv(row_means(interpolation, TONE_BLOCK_PX).astype(np.float64)), np.float32)


def block_means(plane: Floats, side: int) -> Floats:
    """Return means over blocks; those at the right and bottom edge may be smaller."""
    return row_means(row_means(plane, side).T, side).T


def row_means(plane: Floats, count: int) -> Floats:
    return np.stack([plane[top : top + count].mean(0) for top in range(0, len(plane), count)])


def window_mean(plane: Floats) -> Floats:
    """Return the mean of `WINDOW_PX` x `WINDOW_PX` samples, or of those that are inside the plane."""
    for _ in range(2):
        rows = np.arange(len(plane))
        first, end = np.maximum(rows - WINDOW_PX // 2, 0), np.minimum(rows + WINDOW_PX // 2 + 1, len(plane))
        sums = np.pad(plane, ((1, 0), (0, 0))).cumsum(0, np.float64)
        plane = ((sums[end] - sums[first]) / (end - first)[:, None]).astype(np.float32).T
    return plane


def smooth(plane: Floats, step: int) -> Floats:
    """Apply the 3 x 3 binomial filter with holes of `step`."""
    padded = np.pad(plane, step, "edge")
    rows = padded[: -2 * step] + padded[2 * step :] + 2 * padded[step:-step]
    return (rows[:, : -2 * step] + rows[:, 2 * step :] + 2 * rows[:, step:-step]) / 16


def bilinear(plane: Floats, height: int, width: int) -> Floats:
    return np.asarray(Image.fromarray(plane).resize((width, height), Image.Resampling.BILINEAR))
