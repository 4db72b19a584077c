"""Take a cascade's generator where it helps a video: on clear contours.

On shading and irregular texture it paints flat shapes, and wipes out the faint texture that several frames have
recovered. Luma is in 8-bit code values, and sizes are in source pixels.
"""

import numpy as np

from image_core.images import ImageArray, Values, peak
from image_core.kernel.expression import Expression, read_plane
from image_core.kernel.resampling import blur, make_repeating_filter, read_bicubic, resample_bicubic, stretch
from image_core.local_strength.structure import measure_gradients
from image_core.upscalers.added_detail import ramp
from image_core.upscalers.arrays import read_luma

LEAST_SHARE, COHERENCE, SLOPES = 0.25, (0.2, 0.75), (2.5, 9.0)
"""The generator's share rises to 1 over these ranges: of how well nearby gradients align, and of their size."""

FAINT_GAIN, FAINT = 1.3, 2.0
SOURCE_GAIN, REMOVED = 0.45, 12.0
"""Texture below these variances is added: the finest of the start, and what the first stage took from the source."""

NOISY = 0.1, 0.3
"""Over this range of `denoise` that texture fades out, since it is noise."""


def keep_contours(source: ImageArray, restored: ImageArray, denoise: float, result: Values, start: Values) -> None:
    """Change the luma of the generator's result in place. start: `restored`, upsampled like it, in [-1, 1]."""
    (own, small, luma), size = read_lumas(source, restored), (len(result), result.shape[1])
    texture = read_bicubic(find_texture(own, small, luma, denoise), size) * (1 / 127.5)
    change = (read_luma(start) - read_luma(result)) * stretch(1 - weigh_contours(small), size) + texture
    rows = result.reshape(len(result), -1)
    (read_plane(change.compute(), None, make_repeating_filter(3 * size[1], 3)) + rows).compute(out=rows)


def weigh_contours(luma: Values) -> Values:
    """Return the generator's share, from the structure tensor."""
    energy, aligned = measure_gradients(luma)
    coherence = aligned / (energy + 5)
    return LEAST_SHARE + (1 - LEAST_SHARE) * ramp(coherence, COHERENCE) * ramp(np.sqrt(energy), SLOPES)


def read_lumas(source: ImageArray, restored: ImageArray) -> tuple[Values, Values, Values]:
    """Return the luma of the source, of the restoration at that size, and at its own."""
    own, luma = ((read_luma(one) * (255 / peak(one))).compute() for one in (source, restored))
    return own, resample_bicubic(luma, own.shape), luma


def find_texture(own: Values, small: Values, luma: Values, denoise: float) -> Values:
    """Return the texture to add to the restoration, from the results of `read_lumas`."""
    removed = (extract_faint(own - small, 1.2, REMOVED, 0.8) * SOURCE_GAIN).compute()
    texture = extract_faint(luma, 0.8, FAINT, 1) * FAINT_GAIN + read_bicubic(removed, luma.shape)
    return (texture * (1 - ramp(denoise, NOISY))).compute()


def extract_faint(plane: Values, sigma: float, variance: float, window: float) -> Expression:
    """Return what is finer than `sigma`, where it has less than this variance within a Gaussian `window`."""
    fine = (read_plane(plane) - blur(plane, sigma, sigma)).compute()
    return read_plane(fine) * variance / (blur(fine * fine, window, window) + variance)
