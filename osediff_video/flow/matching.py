"""Match a frame with a near one of its scene: the optical flow, and where that explains the frame."""

from collections.abc import Sequence
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import read_plane
from image_core.arrays.filters import blur, read_box_mean
from image_core.images import ImageArray, Values, to_eight_bit
from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.warp import Flow, get_positions

AGREES, DIFFERS = 4.0, 10.0
"""In 8-bit code values: confidence falls from 1 to 0 over this range of the error that remains after the warp."""

QUIET_ERROR, MOST_TOLERANCE = 1.5, 4.0
"""Where the median error is larger, it is taken for noise, and that range widens by up to this factor."""

CHROMA_WEIGHT, EDGE_CONTRAST = 2, 40
"""On an edge of this contrast in both frames, an error counts half: edges change with their sub-pixel position."""

RIGID, TORN = 0.3, 0.6
"""Confidence also falls over this range of the flow within 3 x 3 pixels, where the warp's blocks would show."""

SQUARE = np.ones((3, 3), np.uint8)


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
    y, u, v = (blur(plane, 0.8, 0.8).compute(8) for plane in yuv)
    luma = cv2.convertScaleAbs(cv2.GaussianBlur(yuv[0], (3, 3), 0.45)) if is_neighbour else y
    return Smoothed(cv2.merge([y, u, v, cv2.morphologyEx(y, cv2.MORPH_GRADIENT, np.ones((5, 5)))]), luma)


def match_frames(own: Smoothed, other: Smoothed, flow: Flow | None = None, is_noisy: bool = False) -> Match:
    """Return the flow from `own` to `other` with its confidence.

    flow: if it is known already. is_noisy: the frames are not restored, so the tolerance follows their noise.
    """
    if flow is None:
        flow = cv2.merge([read_box_mean(part, 5).compute() for part in estimate_flow(own.luma, other.luma)])
    places = get_positions(*own.luma.shape) + flow
    warped = cv2.remap(other.planes, places, None, cv2.INTER_LINEAR, None, cv2.BORDER_REPLICATE)
    light = np.subtract(cv2.mean(own.planes), cv2.mean(warped)).round().clip(-AGREES, AGREES)  # old film flickers
    y, u, v, _ = cv2.split(cv2.absdiff(cv2.add(warped, tuple(light)) if light.any() else warped, own.planes))
    largest = np.maximum(y, cv2.convertScaleAbs(np.maximum(u, v), alpha=CHROMA_WEIGHT))
    contrast = read_plane(cv2.extractChannel(np.minimum(warped, own.planes), 3)) * (1 / EDGE_CONTRAST) + 1
    error = read_box_mean(cv2.dilate(largest, SQUARE), 3) / contrast
    if is_noisy and abs(light[0]) < AGREES:  # in a fade or a flash, the error is not noise
        errors = error.compute()
        error = read_plane(errors) / np.clip(np.median(errors[::4, ::4]) / QUIET_ERROR, 1, MOST_TOLERANCE)
    is_inside = np.minimum(
        *(cv2.inRange(one, -1, side) for one, side in zip(cv2.split(places), own.luma.shape[::-1], strict=True))
    )
    right, down = cv2.split(cv2.morphologyEx(flow, cv2.MORPH_GRADIENT, SQUARE))
    rigidity = (read_plane(right).apply(np.maximum, down) - TORN) * (1 / (RIGID - TORN))
    agreement = (error - DIFFERS) * (1 / (AGREES - DIFFERS))
    return Match(flow, agreement.clip(0, rigidity.clip(0, 1)).apply(np.minimum, is_inside).compute())


def match_images(own: ImageArray, other: ImageArray, is_noisy: bool = True) -> Match:
    """Do as `match_frames` with RGB images."""
    first, second = (
        smooth_planes(cv2.split(cv2.cvtColor(to_eight_bit(one), cv2.COLOR_RGB2YCrCb)), True) for one in (own, other)
    )
    return match_frames(first, second, is_noisy=is_noisy)
