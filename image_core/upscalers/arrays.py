"""Prepare and finish the images of a model on the kernel: (H, W, 3) in [-1, 1]. Needs no torch."""

from typing import cast

import numpy as np

from image_core.backends.kernel.binding import Floats
from image_core.backends.kernel.resampling import bicubic
from image_core.errors import NotFiniteError
from image_core.images import AnyImage, ImageArray, peak, resize_bicubic, strips
from image_core.plane_fixes import ColorStats, with_colors_of
from image_core.upscalers.interface import Size


def upsampled(image: ImageArray, size: Size) -> Floats:
    """Resize with Pillow's bicubic filter, which rounds an image of 8 bits."""
    if peak(image) == 255:
        values = np.multiply(resize_bicubic(image, *size), 2 / 255, dtype=np.float32)
    else:
        values = bicubic(image, size, 2 / 65535)
    for rows in strips(*size):
        np.clip(values[rows] - 1, -1, 1, out=values[rows])
    return values


def pull_back(result: Floats, reference: Floats, share: Floats) -> None:
    """Move a result towards a reference, in place. share: of the reference, (H, W)."""
    for rows in strips(*share.shape):
        if len(columns := np.flatnonzero(share[rows].max(0))):
            part = rows, slice(columns[0], columns[-1] + 1)
            result[part] += share[part][..., None] * (reference[part] - result[part])


def fix_colors(result: Floats, reference: Floats, fix: str, keeps_tones: bool, stats: ColorStats | None = None) -> None:
    """Apply a colour fix in place."""
    for channel, change in enumerate(zip(*stats, strict=True) if stats else 3 * [(0.0, 1.0)]):
        own, wanted = ((image[..., channel] + 1) * np.float32(127.5) for image in (result, reference))
        result[..., channel] = with_colors_of(own, wanted, fix, keeps_tones, change) / 127.5 - 1


def check_finite(result: Floats) -> None:
    """Raise NotFiniteError for a result of the kernel with NaN, into which it also turns infinity."""
    if np.isnan(result.max()):
        raise NotFiniteError(0)


def quantized(values: Floats, white: int) -> ImageArray:
    result = np.empty(values.shape, np.uint8 if white == 255 else np.uint16)
    for rows in strips(*values.shape[:2]):
        part = values[rows].clip(-1, 1)
        part += 1
        part *= white / 2
        result[rows] = np.rint(part, out=part)
    return cast(ImageArray, result)


def with_tones_of(source: ImageArray, result: AnyImage) -> AnyImage:
    """Return a result with the tones of the image that it was made of. One on a GPU stays there."""
    if not isinstance(result, np.ndarray):
        from image_core import color

        return color.with_tones_of(source, result)
    size = result.shape[0], result.shape[1]
    fix_colors(values := upsampled(result, size), upsampled(source, size), "none", keeps_tones=True)
    return quantized(values, peak(result))
