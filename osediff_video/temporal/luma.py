"""Take the luma out of an image, and put a change of it back: detail is found in luma alone.

Colours stay those of the bicubic upscale, which a codec has halved anyway.
"""

from typing import cast

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.backends.kernel.usable import kernel
from image_core.images import ImageArray, peak, strips

Luma = NDArray[np.float32]
"""(H, W), 0 to 255 whatever the depth of the images."""


def luma_of(image: ImageArray) -> Luma:
    """Return the luma of an image."""
    luma = cv2.cvtColor(image, cv2.COLOR_RGB2GRAY)
    scaled = cv2.multiply(luma, 255 / peak(image), dtype=cv2.CV_32F)
    return cast(Luma, scaled[: len(luma)])  # of a single pixel OpenCV makes four, as of a colour


def with_change(plain: ImageArray, change: Luma) -> ImageArray:
    """Return an image with a change of its luma, (H, W) in 8-bit code values, rounded once."""
    if peak(plain) == 255 and (library := kernel()):
        return library.brighten(np.ascontiguousarray(plain), np.ascontiguousarray(change, np.float32))
    result, white = np.empty_like(plain), peak(plain)
    depth = cv2.CV_8U if white == 255 else cv2.CV_16U
    for rows in strips(*change.shape):
        part = change[rows]
        more, less = (cv2.addWeighted(part, sign * white / 255, part, 0, 0, dtype=depth) for sign in (1, -1))
        brighter = cv2.add(plain[rows], cv2.cvtColor(more, cv2.COLOR_GRAY2RGB))  # what was negative is 0 in both
        cv2.subtract(brighter, cv2.cvtColor(less, cv2.COLOR_GRAY2RGB), dst=result[rows])
    return result
