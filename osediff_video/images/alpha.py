"""Upscale transparency with the model, so that the outlines of logos and sprites get sharp."""

from dataclasses import replace
from typing import Any

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.arrays.placement import to_host
from image_core.images import get_white, resize_bicubic, strips
from image_core.upscalers.added_detail import ramp
from image_core.upscalers.interface import Size, Upscaler
from osediff_video.images.parts import upscale_in_parts
from osediff_video.types import Plane

OUTLINE = (0.2, 0.45)
"""The range of opacity within 3 x 3 pixels from which it is an outline. Softer changes, as in shadows, get bicubic."""

MAX_STEEPENING = 2
"""Relative to bicubic. What is flat thus stays flat: a halo in alpha would show as a fringe."""

SQUARE = np.ones((3, 3), np.uint8)


def upscale_alpha(upscaler: Upscaler, alpha: Plane, size: Size) -> Plane:
    """Return alpha at a size. Raises what the model raises."""
    result: NDArray[Any] = resize_bicubic(alpha, *size).copy()
    lowest = cv2.erode(alpha, SQUARE)
    highest = cv2.dilate(alpha, SQUARE)
    outlines = cv2.convertScaleAbs(ramp((highest - lowest) / np.float32(get_white(alpha)), OUTLINE), alpha=255)
    if alpha.shape == size or not outlines.any():
        return result
    undamaged: dict[str, Any] = dict.fromkeys(upscaler.controls, 0.0)
    model = upscaler.with_options(replace(upscaler.options, **undamaged))
    grey: NDArray[Any] = np.dstack([alpha] * 3)
    drawn = to_host(upscale_in_parts(model, grey, size)[..., 1])
    share = cv2.resize(cv2.dilate(outlines, SQUARE), size[::-1])
    bounds = cv2.resize(np.dstack([lowest, highest]), size[::-1], interpolation=cv2.INTER_NEAREST_EXACT)
    for rows in strips(*size):
        low, high = np.moveaxis(bounds[rows].astype(np.float32), 2, 0)
        plain = result[rows].clip(low, high)
        floor = np.maximum(low, high - MAX_STEEPENING * (high - plain))
        ceiling = np.minimum(high, low + MAX_STEEPENING * (plain - low))
        change = drawn[rows].clip(floor, ceiling) - plain
        result[rows] = np.rint(plain + change * share[rows] / 255)
    return result
