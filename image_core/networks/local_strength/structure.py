"""Tell contours from noise by the structure tensor. Luma is in 8-bit code values, at the source's size."""

import numpy as np

from image_core.arrays.filters import blur, resample_bicubic
from image_core.images import ImageArray, Values, compute_luma, peak

NOISY = (0.15, 0.6)
"""Over this range of its amount of noise, an image goes from clean to noisy."""

LEAST_NOISE_SLOPE = 2.0
FULL_NOISE_SLOPE = 10.0
"""Bounds on the gradients that count as remaining noise; the upper one is for an amount of 1."""

CONTOUR_RATIOS = (1.0, 3.0)
"""Aligned gradients become a contour over this range, in multiples of the remaining noise's."""


def measure_gradients(luma: Values) -> tuple[Values, Values]:
    """Return the energy of the gradients around each pixel, and the part of it that has one direction."""
    padded = np.pad(luma, 1, "edge")
    down = (padded[2:, 1:-1] - padded[:-2, 1:-1]) / 2
    across = (padded[1:-1, 2:] - padded[1:-1, :-2]) / 2
    yy, xx, xy = (blur(one, 1.4, 1.4).compute() for one in (down * down, across * across, down * across))
    return xx + yy, np.sqrt(np.square(xx - yy) + 4 * np.square(xy))


def weigh_noise(amount: float) -> float:
    """Return 0 for a clean image and 1 for a noisy one."""
    return float(np.interp(amount, NOISY, (0, 1)))


def find_remaining_noise(source: ImageArray, restored: ImageArray, amount: float) -> Values:
    """Return where a model would draw on remains of noise, from 0 to 1: in a noisy image, all but the contours."""
    luma = resample_bicubic(compute_luma(restored), (len(source), source.shape[1]), 255 / peak(restored))
    energy, aligned = measure_gradients(luma)
    smoothest = float(np.sqrt(np.quantile(energy, 0.25)))
    noise_slope = max(LEAST_NOISE_SLOPE, min(smoothest, FULL_NOISE_SLOPE * amount))
    return np.interp(np.sqrt(aligned) / noise_slope, CONTOUR_RATIOS, (weigh_noise(amount), 0)).astype(np.float32)
