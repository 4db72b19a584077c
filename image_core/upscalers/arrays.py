"""Prepare and finish the images of every model, whatever its engine: (H, W, 3) of float32 in [-1, 1]."""

from typing import Any

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.color import fix_colors
from image_core.arrays.expression import Expression, mix, read_plane, sum_weighted
from image_core.arrays.filters import make_fixed_point_filter, read_bicubic, stretch
from image_core.arrays.placement import gather, get_device, get_rows, move, split_channels, to_host
from image_core.device.memory import Size
from image_core.images import LUMA, ImageArray, Values, peak, resize_bicubic


def upsample(image: ImageArray, size: Size) -> Values:
    """Resize with Pillow's bicubic filter, which rounds an image of 8 bits."""
    values = read_bicubic(resize_eight_bit(image, size) if peak(image) == 255 else image, size)
    return (values * (2 / peak(image)) - 1).clip(-1, 1).compute().reshape(*size, -1)


def resize_eight_bit(image: ImageArray, size: Size) -> ImageArray:
    device = get_device(image)
    if image.shape[:2] == size:
        return image
    if device is None or size[0] < len(image):  # for fewer rows, Pillow may swap its two passes
        return move(resize_bicubic(to_host(image), *size), device)
    from image_core.arrays.on_torch import filter_as_pillow

    down = make_fixed_point_filter(len(image), size[0], 1)
    across = make_fixed_point_filter(image.shape[1], size[1], 3)
    return filter_as_pillow(get_rows(image), down, across).reshape(*size, 3)


def read_luma(image: NDArray[Any]) -> Expression:
    return sum_weighted(split_channels(image), LUMA)


def pull_back(result: Values, reference: Values, share: Values | float | np.float32) -> None:
    """Move a contiguous result towards a reference, in place. share: of the reference; a plane is stretched."""
    shares = stretch(share, result.shape[:2], 3) if getattr(share, "ndim", 0) else share  # type: ignore[arg-type]
    rows = get_rows(result)
    mix(rows, get_rows(reference), shares).compute(out=rows)


def quantize(values: Values, white: int) -> ImageArray:
    scaled = (read_plane(get_rows(values)) + 1) * (white / 2)
    return scaled.compute(white.bit_length()).reshape(values.shape)


def restore_tones(result: ImageArray, source: ImageArray) -> ImageArray:
    """Return a result with the tones of the image that it was made of."""
    size = result.shape[0], result.shape[1]
    values, reference = (upsample(image, size) for image in gather(result, source))
    fix_colors(values, reference, "none", keeps_tones=True)
    return quantize(values, peak(result))
