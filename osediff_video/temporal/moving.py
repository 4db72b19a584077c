"""Warp an image by optical flow and mix it into another, a few rows at a time.

In one pass with the kernel; where that cannot be used, in several with OpenCV, to the same code values.
"""

import math

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.backends.kernel.usable import shared_binding
from osediff_video.temporal.flow import Motion, in_pixels, warp

Fields = NDArray[np.float32]


class WarpMixer:
    """Hold the optical flow and the blend weight for an output of `height` x `width`.

    motion: on any grid, in pixels of that. Its confidence, times `most`, is the weight.
    limit: how far a mixture may be from the image that is not warped.
    """

    def __init__(self, motion: Motion, height: int, width: int, most: float = 1, limit: float = math.inf) -> None:
        flow, share = in_pixels(motion.flow, height, width), motion.confidence * np.float32(most)
        self.library, self.limit = shared_binding(), limit
        if self.library is None:
            self.flow, self.share = (cv2.resize(field, (width, height)) for field in (flow, share))
        else:  # it makes the rows between these itself
            self.planes = np.empty((3, len(share), width), np.float32)
            for plane, field in zip(self.planes, (*cv2.split(flow), share), strict=True):
                cv2.resize(np.asarray(field, np.float32), plane.shape[::-1], dst=plane)

    def mix(self, image: Fields, other: Fields, rows: slice, result: Fields) -> None:
        """Write some rows of the mixture of `image`, warped, and `other` to `result`, which both hold these rows alone.

        All are (H, W) or (H, W, 3) in float32.
        """
        if self.library is None:
            share = self.share[rows]
            mixture = cv2.blendLinear(warp(image, self.flow, rows), other, share, 1 - share)
            np.clip(mixture, other - self.limit, other + self.limit, out=result)
        else:
            whole, part = (np.ascontiguousarray(given, np.float32) for given in (image, other))
            self.library.carry(whole, self.planes, part, rows.start, result, self.limit)


def way() -> str:
    """Return what decides how a mixture rounds."""
    library = shared_binding()
    return "opencv" if library is None else library.version
