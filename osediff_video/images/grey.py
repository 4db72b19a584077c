"""Keep black-and-white pictures free of the colour that models invent."""

from typing import cast

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import mix, read_plane
from image_core.arrays.filters import make_nearest_filter
from image_core.arrays.placement import get_device, split_channels
from image_core.arrays.steps import run_step
from image_core.images import with_depth
from image_core.upscalers.arrays import read_luma
from osediff_video.opencv import merge_planes, resize
from osediff_video.types import ImageArray

NOISE = 6 / 255
"""Channels that differ by no more count as grey: chroma noise of a scan, a tape or JPEG."""

COLORED_SHARE = 0.05
"""A picture with less colour than this is black and white with a logo, a stamp or subtitles."""

MARGIN = np.ones((5, 5), np.uint8)


def keep_grey(source: ImageArray, result: ImageArray) -> ImageArray:
    """Return the result with the source's chroma in its grey parts if the source is black and white, else unchanged.

    source: (h, w, 3) RGB. result: (H, W, 3) RGB.
    """
    dtype = np.uint8 if result.itemsize == 1 else np.uint16
    if colored(with_depth(source[::3, ::3], dtype)).mean() > COLORED_SHARE:
        return result
    source = with_depth(source, dtype)
    return run_step(get_device(result), take_chroma, source, result, cv2.dilate(colored(source), MARGIN))


def take_chroma(source: ImageArray, result: ImageArray, has_color: NDArray[np.uint8]) -> ImageArray:
    """Return the result with the source's chroma, except where that has colour."""
    size = result.shape[:2]
    grey = read_luma(result).compute()
    source_grey = read_luma(source).compute()
    mask = read_plane(has_color, *map(make_nearest_filter, has_color.shape, size))
    channels = []
    for own, plain in zip(split_channels(result), split_channels(source), strict=True):
        fixed = read_plane(resize((read_plane(plain) - source_grey).compute(), size, "bicubic")) + grey
        channels.append(mix(fixed, own, mask).compute(8 * result.itemsize))
    return merge_planes(channels)


def colored(image: ImageArray) -> NDArray[np.uint8]:
    """Return 1 where a pixel has colour, else 0; (H, W)."""
    red, green, blue = np.moveaxis(image, 2, 0)
    highest, lowest = np.maximum(red, green), np.minimum(red, green)
    highest, lowest = np.maximum(highest, blue), np.minimum(lowest, blue)
    spread = highest - lowest
    return cast(NDArray[np.uint8], (spread > NOISE * np.iinfo(image.dtype).max).view(np.uint8))
