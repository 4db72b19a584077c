"""Reduce a frame to its structure, which does not depend on exposure, contrast or the colour of the light."""

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import get_white
from osediff_video.types import Frame

STRUCTURE_GAIN = 48
"""Code values of `extract_structure` for one local standard deviation."""


def read_small_luma(frame: Frame, most_pixels: int) -> NDArray[np.float32]:
    """Return luma in 8-bit code values, reduced to at most so many pixels."""
    if planes := frame.planes:
        plane = planes.y
        unit = 2.0 ** (planes.bit_depth - 8)
    else:
        plane = cv2.cvtColor(frame.image, cv2.COLOR_RGB2GRAY)
        unit = get_white(frame.image) / 255
    factor = min(1, (most_pixels / plane.size) ** 0.5)
    height, width = (max(1, round(side * factor)) for side in plane.shape)
    # OpenCV halves much faster than it averages by any other factor
    while plane.shape[0] >= 2 * height and plane.shape[1] >= 2 * width:
        plane = cv2.resize(plane, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA)
    return cv2.resize(plane * np.float32(1 / unit), (width, height))


def extract_structure(luma: NDArray[np.float32]) -> NDArray[np.uint8]:
    """Return the detail of a plane divided by its local contrast, around 128. Flat areas stay flat."""
    detail = cv2.GaussianBlur(luma, (5, 5), 0.9) - cv2.blur(luma, (9, 9))
    energy = cv2.blur(detail * detail, (11, 11))
    floor = 0.1 * float(energy.mean()) + 0.5
    return cv2.add(STRUCTURE_GAIN * detail / np.sqrt(energy + floor), 128, dtype=cv2.CV_8U)
