"""Find the faint texture of a video that its restoration has weakened, for `AddedDetail` to put back.

Luma is in 8-bit code values, and sizes are in source pixels.
"""

from image_core.arrays.expression import Expression, read_plane
from image_core.arrays.filters import blur, read_bicubic, resample_bicubic
from image_core.arrays.placement import gather
from image_core.images import ImageArray, Values, peak
from image_core.upscalers.added_detail import ramp
from image_core.upscalers.arrays import read_luma

FAINT_GAIN, FAINT = 1.3, 2.0
SOURCE_GAIN, REMOVED = 0.45, 12.0
"""Texture below these variances is added: the finest of the start, and what the first stage took from the source."""

NOISY = 0.1, 0.3
"""Over this range of `denoise` that texture fades out, since it is noise."""


def read_lumas(source: ImageArray, restored: ImageArray) -> tuple[Values, Values, Values]:
    """Return the luma of the source, of the restoration at that size, and at its own."""
    own, luma = ((read_luma(one) * (255 / peak(one))).compute() for one in gather(source, restored))
    return own, resample_bicubic(luma, own.shape), luma


def find_texture_of_images(source: ImageArray, restored: ImageArray, denoise: float) -> Values:
    return find_texture(*read_lumas(source, restored), denoise)


def find_texture(own: Values, small: Values, luma: Values, denoise: float) -> Values:
    """Return the texture to add to the restoration, from the results of `read_lumas`."""
    removed = (extract_faint(own - small, 1.2, REMOVED, 0.8) * SOURCE_GAIN).compute()
    texture = extract_faint(luma, 0.8, FAINT, 1) * FAINT_GAIN + read_bicubic(removed, luma.shape)
    return (texture * (1 - ramp(denoise, NOISY))).compute()


def extract_faint(plane: Values, sigma: float, variance: float, window: float) -> Expression:
    """Return what is finer than `sigma`, where it has less than this variance within a Gaussian `window`."""
    fine = (read_plane(plane) - blur(plane, sigma, sigma)).compute()
    return read_plane(fine) * variance / (blur(fine * fine, window, window) + variance)
