"""Match a frame with a near one of its scene: the optical flow, and where that explains the frame."""

from collections.abc import Sequence
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import ImageArray, Values, to_eight_bit
from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.warp import Flow, get_positions, warp

AGREES, DIFFERS = 4.0, 10.0
"""In 8-bit code values: confidence falls from 1 to 0 over this range of the error that remains after the warp."""

QUIET_ERROR, MOST_TOLERANCE = 1.5, 4.0
"""Where the median error is larger, it is taken for noise, and that range widens by up to this factor."""

CHROMA_WEIGHT, EDGE_CONTRAST = 2, 40
"""On an edge of this contrast in both frames, an error counts half: edges change with their sub-pixel position."""

RIGID, TORN = 0.3, 0.6
"""Confidence also falls over this range of the flow within 3 x 3 pixels, where the warp's blocks would show."""


class Match(NamedTuple):
    """Hold the optical flow from a frame to another, and its confidence, (H, W) from 0 to 1."""

    flow: Flow
    confidence: Values


class Smoothed(NamedTuple):
    """Hold a frame as it is matched. planes: Y, U, V and the local contrast, (H, W, 4)."""

    planes: NDArray[np.uint8]
    luma: NDArray[np.uint8]


def smooth_planes(yuv: Sequence[NDArray], is_neighbour: bool = False) -> Smoothed:
    """Prepare three planes of one size, in 8-bit code values, for `match_frames`.

    is_neighbour: it is matched with the next frame. Such a short flow is more exact on a sharper luma.
    """
    y, u, v = (cv2.convertScaleAbs(cv2.GaussianBlur(plane, (5, 5), 0.8).clip(0, None)) for plane in yuv)
    luma = cv2.convertScaleAbs(cv2.GaussianBlur(yuv[0], (3, 3), 0.45)) if is_neighbour else y
    return Smoothed(cv2.merge([y, u, v, cv2.morphologyEx(y, cv2.MORPH_GRADIENT, np.ones((5, 5)))]), luma)


def match_frames(own: Smoothed, other: Smoothed, flow: Flow | None = None, is_noisy: bool = False) -> Match:
    """Return the flow from `own` to `other` with its confidence.

    flow: if it is known already. is_noisy: the frames are not restored, so the tolerance follows their noise.
    """
    if flow is None:
        flow = cv2.blur(cv2.merge(list(estimate_flow(own.luma, other.luma))), (5, 5))
    warped = warp(other.planes, flow, cv2.INTER_LINEAR)
    light = np.subtract(cv2.mean(own.planes), cv2.mean(warped)).round().clip(-AGREES, AGREES)  # old film flickers
    y, u, v, _ = cv2.split(cv2.absdiff(cv2.add(warped, tuple(light)), own.planes))
    largest = np.maximum(y, cv2.convertScaleAbs(np.maximum(u, v), alpha=CHROMA_WEIGHT))
    error = cv2.boxFilter(cv2.dilate(largest, np.ones((3, 3))), cv2.CV_32F, (3, 3))
    error /= 1 + np.minimum(warped, own.planes)[..., 3] / np.float32(EDGE_CONTRAST)
    if is_noisy and abs(light[0]) < AGREES:  # in a fade or a flash, the error is not noise
        error /= np.clip(np.median(error[::4, ::4]) / QUIET_ERROR, 1, MOST_TOLERANCE)
    is_inside = cv2.inRange(get_positions(*own.luma.shape) + flow, (-1, -1), own.luma.shape[::-1]) > 0
    strain = np.maximum(*cv2.split(cv2.morphologyEx(flow, cv2.MORPH_GRADIENT, np.ones((3, 3)))))
    confidence = np.minimum((DIFFERS - error) / (DIFFERS - AGREES), (TORN - strain) / (TORN - RIGID))
    return Match(flow, confidence.clip(0, 1) * is_inside)


def match_images(own: ImageArray, other: ImageArray, is_noisy: bool = True) -> Match:
    """Do as `match_frames` with RGB images."""
    first, second = (
        smooth_planes(cv2.split(cv2.cvtColor(to_eight_bit(one), cv2.COLOR_RGB2YCrCb)), True) for one in (own, other)
    )
    return match_frames(first, second, is_noisy=is_noisy)
