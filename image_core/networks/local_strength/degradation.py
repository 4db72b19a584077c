"""Measure where an image is degraded from the image alone: how much of the model's work each place needs.

Two neighbouring octaves of detail are compared. In a sharp image they hold about as much energy, since natural
images have a spectrum of 1/f; blur takes the finer one away, noise and grain fill it. With Y the luma and B_s the
3 x 3 binomial filter with holes of s:

    fine = mean (Y - B_1 Y)^2    coarse = mean (B_1 Y - B_2 B_1 Y)^2    rho = log2((fine + e) / (coarse + e))
    degradation = max(clip((-0.25 - rho) / 1.25), clip((rho - 1.5) / 1))    clipped to [0, 1]

Means are over 17 x 17 pixels of the input; e, the energy of half a code value, keeps empty areas at 0. Measured on
8 Kodak images at a quarter of their size, the median of rho is 0.5; 1.2 with Gaussian noise of 8 levels (more than
2.5 where it shows most, in flat areas); -1.3, -2.1 and -2.5 after blur of sigma 0.7, 1 and 1.5. On the 20 images of
RealSR it is -1.2.
"""

import numpy as np

from image_core.arrays.color import smooth_plane
from image_core.images import ImageArray, Values, compute_luma, peak
from image_core.options.upscale import UpscaleOptions

WINDOW_PX = 17
BLURRED_BELOW, BLURRED_OCTAVES = -0.25, 1.25
NOISY_ABOVE, NOISY_OCTAVES = 1.5, 1.0


def measure_degradation(luma: Values) -> Values:
    """Return how blurred or noisy each place of a plane in 8-bit code values is: 0 is sharp and clean."""
    once = smooth_plane(luma, 1)
    fine, coarse = (average_window(detail**2) + 0.25 for detail in (luma - once, once - smooth_plane(once, 2)))
    rho = np.log2(fine / coarse)
    blurred, noisy = (BLURRED_BELOW - rho) / BLURRED_OCTAVES, (rho - NOISY_ABOVE) / NOISY_OCTAVES
    return np.asarray(np.maximum(blurred, noisy).clip(0, 1), np.float32)


def measure_degradation_of_image(image: ImageArray) -> Values:
    return measure_degradation(compute_luma(image) * np.float32(255 / peak(image)))


def map_strength(image: ImageArray, options: UpscaleOptions) -> Values | float:
    """Return the share of a model's result: the strength, times the degradation of each pixel if adaptive."""
    strength = options.base_strength
    return np.float32(strength) * measure_degradation_of_image(image) if options.adaptive else strength


def average_window(plane: Values) -> Values:
    """Return the mean of `WINDOW_PX` x `WINDOW_PX` samples, or of those that are inside the plane."""
    for _ in range(2):
        rows = np.arange(len(plane))
        first, end = np.maximum(rows - WINDOW_PX // 2, 0), np.minimum(rows + WINDOW_PX // 2 + 1, len(plane))
        sums = np.pad(plane, ((1, 0), (0, 0))).cumsum(0, np.float64)
        plane = ((sums[end] - sums[first]) / (end - first)[:, None]).astype(np.float32).T
    return plane
