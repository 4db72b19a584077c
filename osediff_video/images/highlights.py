"""Hold the result of linear light to its source, where the curve would multiply a network's small errors."""

from typing import Any

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import with_depth
from osediff_video.images.scene_linear import BLACK, to_codes, to_light
from osediff_video.opencv import merge_planes
from osediff_video.types import ImageArray

WHITE, TWICE_WHITE = to_codes(np.array([1.0, 2.0])).tolist()
SQUARE = np.ones((3, 3), np.uint8)
ITERATIONS = 12


def keep_highlights(source: ImageArray, result: ImageArray) -> ImageArray:
    """Remove overshoot above white and below black, keep flat areas flat, and give highlights their energy back.

    source: (h, w, 3). result: (H, W, 3). Both are code values of `scene_linear`.
    """
    pair = (cv2.split(with_depth(image, np.uint16)) for image in (source, result))
    return merge_planes(list(map(limit_channel, *pair)))


def limit_channel(source: NDArray[Any], result: NDArray[Any]) -> NDArray[Any]:
    size = result.shape[::-1]
    lowest = cv2.erode(source, SQUARE)
    highest = cv2.dilate(source, SQUARE)
    contrast = highest - lowest
    floor = np.maximum(cv2.subtract(lowest, contrast), np.minimum(lowest, BLACK))
    floor = np.where(highest > WHITE, lowest, floor)  # or a highlight gets a dark halo
    ceiling = np.minimum(cv2.add(highest, contrast), np.maximum(highest, WHITE))
    floor, ceiling = (cv2.resize(bound, size, interpolation=cv2.INTER_NEAREST_EXACT) for bound in (floor, ceiling))
    result = result.clip(floor, ceiling)
    if highest.max() <= WHITE:
        return result
    weight = ((highest - np.float32(WHITE)) / (TWICE_WHITE - WHITE)).clip(0, 1)
    for _ in range(ITERATIONS):  # back-projection: the mean light under a source pixel becomes that pixel's
        mean = cv2.resize(to_light(result), source.shape[::-1], interpolation=cv2.INTER_AREA)
        error = weight * (source - to_codes(mean).astype(np.float32))
        error = cv2.resize(error, size, interpolation=cv2.INTER_NEAREST_EXACT)  # a blend would leak to the neighbours
        result = cv2.add(result, error, dtype=cv2.CV_16U).clip(floor, ceiling)
    return result
