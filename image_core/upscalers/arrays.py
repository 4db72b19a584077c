"""Prepare and finish the images of every model, whatever its engine: (H, W, 3) of float32 in [-1, 1]."""

from typing import Any

import numpy as np
from numpy.typing import NDArray

from image_core.color import ColorStats, match_tones
from image_core.device.memory import Size
from image_core.images import LUMA, ImageArray, Values, peak, resize_bicubic, strips
from image_core.kernel.expression import Expression, list_channels, read_plane, sum_weighted
from image_core.kernel.resampling import read_bicubic
from image_core.upscalers.color_fix import apply_adain, apply_wavelet


def upsample(image: ImageArray, size: Size) -> Values:
    """Resize with Pillow's bicubic filter, which rounds an image of 8 bits."""
    values = read_bicubic(resize_bicubic(image, *size) if peak(image) == 255 else image, size)
    return (values * (2 / peak(image)) - 1).clip(-1, 1).compute().reshape(*size, -1)


def read_luma(image: NDArray[Any]) -> Expression:
    return sum_weighted(list_channels(image), LUMA)


def pull_back(result: Values, reference: Values, share: Values | float) -> None:
    """Move a result towards a reference, in place. share: of the reference, a number or (H, W)."""
    shares = np.broadcast_to(np.asarray(share, np.float32), result.shape[:2])
    for rows in strips(*result.shape[:2]):
        if len(columns := np.flatnonzero(shares[rows].max(0))):
            part = rows, slice(columns[0], columns[-1] + 1)
            change = reference[part] - result[part]
            for channel in range(3):  # NumPy is slow to broadcast over three channels
                change[..., channel] *= shares[part]
            result[part] += change


def fix_colors(result: Values, reference: Values, fix: str, keeps_tones: bool, stats: ColorStats | None = None) -> None:
    """Apply a colour fix in place."""
    if fix == "adain":
        apply_adain(result, reference, stats)
    elif fix == "wavelet":
        apply_wavelet(result, reference)
    if keeps_tones:
        for channel in range(3):
            own, wanted = ((image[..., channel] + 1) * np.float32(127.5) for image in (result, reference))
            result[..., channel] = match_tones(own, wanted) / 127.5 - 1


def quantize(values: Values, white: int) -> ImageArray:
    scaled = (read_plane(values.reshape(len(values), -1)) + 1) * (white / 2)
    return scaled.compute(white.bit_length()).reshape(values.shape)


def restore_tones(result: ImageArray, source: ImageArray) -> ImageArray:
    """Return a result with the tones of the image that it was made of."""
    size = result.shape[0], result.shape[1]
    fix_colors(values := upsample(result, size), upsample(source, size), "none", keeps_tones=True)
    return quantize(values, peak(result))
