"""Prepare and finish the images of every model, whatever its engine: (H, W, 3) of float32 in [-1, 1]."""

from typing import cast

import numpy as np

from image_core.color import ColorStats, fix_plane_colors
from image_core.device.memory import Size
from image_core.images import ImageArray, Values, peak, resize_bicubic, strips
from image_core.kernel.resampling import resample_bicubic


def upsample(image: ImageArray, size: Size) -> Values:
    """Resize with Pillow's bicubic filter, which rounds an image of 8 bits."""
    if peak(image) == 255:
        values = np.multiply(resize_bicubic(image, *size), 2 / 255, dtype=np.float32)
    else:
        values = resample_bicubic(image, size, 2 / 65535)
    for rows in strips(*size):
        np.clip(values[rows] - 1, -1, 1, out=values[rows])
    return values


def pull_back(result: Values, reference: Values, share: Values | float) -> None:
    """Move a result towards a reference, in place. share: of the reference, a number or (H, W)."""
    shares = np.broadcast_to(np.asarray(share, np.float32), result.shape[:2])
    for rows in strips(*shares.shape):
        if len(columns := np.flatnonzero(shares[rows].max(0))):
            part = rows, slice(columns[0], columns[-1] + 1)
            change = reference[part] - result[part]
            for channel in range(3):  # NumPy is slow to broadcast over three channels
                change[..., channel] *= shares[part]
            result[part] += change


def fix_colors(result: Values, reference: Values, fix: str, keeps_tones: bool, stats: ColorStats | None = None) -> None:
    """Apply a colour fix in place."""
    for channel, change in enumerate(zip(*stats, strict=True) if stats else 3 * [(0.0, 1.0)]):
        own, wanted = ((image[..., channel] + 1) * np.float32(127.5) for image in (result, reference))
        result[..., channel] = fix_plane_colors(own, wanted, fix, keeps_tones, change) / 127.5 - 1


def quantize(values: Values, white: int) -> ImageArray:
    result = np.empty(values.shape, np.uint8 if white == 255 else np.uint16)
    for rows in strips(*values.shape[:2]):
        part = values[rows].clip(-1, 1)
        part += 1
        part *= white / 2
        result[rows] = np.rint(part, out=part)
    return cast(ImageArray, result)


def restore_tones(result: ImageArray, source: ImageArray) -> ImageArray:
    """Return a result with the tones of the image that it was made of."""
    size = result.shape[0], result.shape[1]
    fix_colors(values := upsample(result, size), upsample(source, size), "none", keeps_tones=True)
    return quantize(values, peak(result))
