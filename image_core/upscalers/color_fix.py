"""Apply the colour fixes of image_core/color.py to whole images in place, with few passes over memory.

Images are (H, W, 3) of float32 in [-1, 1]. A row is read as one line, since NumPy is slow over three channels.
"""

from functools import lru_cache

import numpy as np
from numpy.typing import ArrayLike, NDArray

from image_core.color import LEAST_VARIANCE, WAVELET_LEVELS, ColorStats
from image_core.images import Values
from image_core.kernel.columns import scale_columns, sum_columns
from image_core.kernel.expression import Filter, list_channels, read_plane
from image_core.kernel.resampling import make_centred_filter

ROUGH_PX = 64
"""The distance between the samples of a rough mean."""

Channels = NDArray[np.float64]


def apply_adain(
    result: Values, reference: Values, stats: ColorStats | None = None, least_variance: float = LEAST_VARIANCE
) -> None:
    """Give a result the means and deviations of `reference`, which may have another size.

    least_variance: in squared 8-bit code values.
    """
    wanted_mean, wanted_variance = measure_moments(reference)
    own_mean, own_variance = measure_moments(result)
    least = least_variance / 127.5**2
    gain = np.sqrt((wanted_variance + least) / (own_variance + least))
    if stats:
        gain *= stats.gain
        wanted_mean += 2 * np.array(stats.shift)
    offset = wanted_mean - gain * own_mean
    rows = result.reshape(len(result), -1)
    scale_columns(rows, repeat_channels(gain, result), repeat_channels(offset, result))
    if not np.may_share_memory(rows, result):  # an engine may have returned it with the channels first in memory
        result[...] = rows.reshape(result.shape)


def measure_moments(image: Values) -> tuple[Channels, Channels]:
    """Return the mean and the unbiased variance of each channel."""
    # around a rough mean, sums of float32 keep the variance of a nearly flat image
    centre = np.float32(image[::ROUGH_PX, ::ROUGH_PX].mean((0, 1), np.float64))
    sums = sum_columns(image.reshape(len(image), -1), repeat_channels(centre, image))
    total, squares = sums.reshape(2, -1, 3).sum(1)
    count = image[..., 0].size
    return centre + total / count, np.maximum(squares - total**2 / count, 0) / max(1, count - 1)


def repeat_channels(values: ArrayLike, image: Values) -> Values:
    return np.tile(np.asarray(values, np.float32), image.shape[1])


def apply_wavelet(result: Values, reference: Values) -> None:
    """Give a result the low frequencies of `reference`."""
    lacking, spare = np.empty((2, *result.shape[:2]), np.float32)
    for own, wanted in zip(list_channels(result), list_channels(reference), strict=True):
        np.subtract(wanted, own, out=lacking)
        for level in range(WAVELET_LEVELS):
            filters = (make_binomial_filter(side, 2**level) for side in lacking.shape)
            lacking, spare = read_plane(lacking, *filters).compute(out=spare), lacking
        own += lacking


@lru_cache(4 * WAVELET_LEVELS)
def make_binomial_filter(samples: int, step: int) -> Filter:
    """Return the filter of three taps with holes of `step`."""
    taps = np.zeros(2 * step + 1, np.float32)
    taps[::step] = 0.25, 0.5, 0.25
    return make_centred_filter(taps, samples)
