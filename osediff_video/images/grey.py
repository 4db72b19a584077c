"""Keep black-and-white pictures free of the colour that models invent."""

from typing import cast

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.types import ImageArray

NOISE = 6 / 255
"""Channels that differ by no more count as grey: chroma noise of a scan, a tape or JPEG."""

COLORED_SHARE = 0.05
"""A picture with less colour than this is black and white with a logo, a stamp or subtitles."""

MARGIN = np.ones((5, 5), np.uint8)


def keep_grey(source: ImageArray, result: ImageArray) -> ImageArray:
    """Return the result with the source's chroma in its grey parts if the source is black and white, else unchanged.

    source: (h, w, 3) RGB. result: (H, W, 3) RGB of the same dtype.
    """
    if colored(source[::3, ::3]).mean() > COLORED_SHARE:
        return result
    size = result.shape[1::-1]
    plain = cv2.resize(source, size, interpolation=cv2.INTER_CUBIC)
    grey, plain_grey = (cv2.cvtColor(np.ascontiguousarray(image), cv2.COLOR_RGB2GRAY) for image in (result, plain))
    brighter, darker = (cv2.merge([cv2.subtract(*pair)] * 3) for pair in ((grey, plain_grey), (plain_grey, grey)))
    fixed = cv2.subtract(cv2.add(plain, brighter, dst=plain), darker, dst=plain)
    mask = cv2.resize(cv2.dilate(colored(source), MARGIN), size, interpolation=cv2.INTER_NEAREST)
    return cast(ImageArray, cv2.copyTo(result, mask, fixed))


def colored(image: ImageArray) -> NDArray[np.uint8]:
    """Return 1 where a pixel has colour, else 0; (H, W)."""
    red, green, blue = np.moveaxis(image, 2, 0)
    spread = np.maximum(np.maximum(red, green), blue) - np.minimum(np.minimum(red, green), blue)
    return cast(NDArray[np.uint8], (spread > NOISE * np.iinfo(image.dtype).max).view(np.uint8))
