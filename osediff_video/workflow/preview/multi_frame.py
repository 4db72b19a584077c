"""Upsample one moment from the frames around it: what lies between the pixels of one, others have seen.

Every frame is brought in line by one affine motion, which letters on a sign keep to where a dense motion wavers. Then
the estimate is corrected until it explains all of them when it is made small again (Irani and Peleg 1991). Nothing is
learnt, so nothing is invented.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import cast

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import ImageArray, compute_luma, peak, resize_bicubic
from osediff_video.flow.estimate import estimate_image_flow
from osediff_video.flow.warp import get_positions

Luma = NDArray[np.float32]
"""(H, W), 0 to 255 whatever the depth of the images. Detail is found in luma alone."""

LENS_BLUR = 0.1
"""How much of its finest detail a source is taken to have lost before it was sampled."""

ROUNDS = 20
LEAST_ALIKE = 0.9
"""Correlation with the moment, once in line: less is another scene, or too blurred to help."""

SPACING_PX, ASTRAY_PX, SEARCHES, ENOUGH = 4, 0.5, 50, 1e-5
SAME_LEVELS, SAME_PX = 4.0, 0.75
"""How far a place may differ from the moment: by so many levels, and as a contour does that is so far away."""


@dataclass(frozen=True)
class Look:
    """Hold what one frame saw. luma: (h, w). matrix: from the moment's pixels to its own. share: of trust, (h, w)."""

    luma: Luma
    matrix: NDArray[np.float32]
    share: Luma


def fuse_burst(frames: Sequence[ImageArray], at: int, height: int, width: int) -> tuple[ImageArray, int]:
    """Return frame number `at`, upsampled to height x width, and how many frames it is made of, itself included.

    frames: (h, w, 3) of one size and type, in any order.
    """
    plain, moment = resize_bicubic(frames[at], height, width), read_luma(frames[at])
    looks = [Look(sharpen(moment), np.eye(2, 3, dtype=np.float32), np.ones_like(moment))]
    for frame in frames:
        # one that is equal knows nothing more
        look = None if np.array_equal(frame, frames[at]) else align_frame(frame, frames[at], moment)
        looks += [look] if look else []
    initial = read_luma(plain)
    estimate = initial.copy()
    weight = sum(spread(look.share, look, estimate.shape) for look in looks) + np.float32(1e-3)
    for _ in range(ROUNDS):
        averaged = average_pixels(estimate, moment.shape)
        lacking = sum(spread(find_missing(averaged, look), look, estimate.shape) for look in looks)
        estimate += lacking / weight
        np.clip(estimate, 0, 255, out=estimate)
    detail = (estimate - initial)[..., None]
    result = plain + detail * np.float32(peak(plain) / 255)
    return np.rint(result).clip(0, peak(plain)).astype(plain.dtype), len(looks)


def read_luma(image: ImageArray) -> Luma:
    return compute_luma(image) * np.float32(255 / peak(image))


def align_frame(frame: ImageArray, reference: ImageArray, moment: Luma) -> Look | None:
    """Bring a frame in line with the moment; None where that fails, as in another scene."""
    luma, place = read_luma(frame), get_positions(*moment.shape)[::SPACING_PX, ::SPACING_PX].reshape(-1, 2)
    flow = estimate_image_flow(reference, frame)[::SPACING_PX, ::SPACING_PX].reshape(-1, 2)
    until = (cv2.TERM_CRITERIA_COUNT | cv2.TERM_CRITERIA_EPS, SEARCHES, ENOUGH)
    try:
        matrix, _ = cv2.estimateAffine2D(place, place + flow, ransacReprojThreshold=ASTRAY_PX)
        if matrix is None:
            return None
        alike, matrix = cv2.findTransformECC(
            moment, luma, matrix.astype(np.float32), cv2.MOTION_AFFINE, until, np.full(luma.shape, 255, np.uint8), 3
        )
    except cv2.error:  # too small for that, or nothing makes them more alike
        return None
    if alike < LEAST_ALIKE:
        return None
    size, there = luma.shape[::-1], cv2.INTER_LINEAR
    apart = luma - cv2.warpAffine(moment, matrix, size, flags=cv2.INTER_CUBIC, borderMode=cv2.BORDER_REPLICATE)
    slopes = sum(cv2.Sobel(luma, cv2.CV_32F, *axis, scale=1 / 8) ** 2 for axis in ((1, 0), (0, 1)))
    expected = SAME_LEVELS**2 + SAME_PX**2 * cv2.GaussianBlur(slopes, (0, 0), 2)
    share = np.exp(-cv2.GaussianBlur(apart * apart, (0, 0), 2) / (2 * expected))
    return Look(sharpen(luma), matrix, share * cv2.warpAffine(np.ones_like(luma), matrix, size, flags=there))


def sharpen(seen: Luma) -> Luma:
    """Return what a frame would show without the blur of its lens."""
    return cast(Luma, cv2.addWeighted(seen, 1 + LENS_BLUR, cv2.GaussianBlur(seen, (0, 0), 0.8), -LENS_BLUR, 0))


def average_pixels(estimate: Luma, small: Sequence[int]) -> Luma:
    """Return the mean over the area of a source pixel, at every place. It lies half a pixel off for even widths."""
    down, across = (make_box(large / side) for large, side in zip(estimate.shape, small, strict=True))
    return cast(Luma, cv2.sepFilter2D(estimate, -1, across, down, borderType=cv2.BORDER_REPLICATE))


def make_box(width: float) -> NDArray[np.float32]:
    """Return the taps of a mean over so many pixels, of which the outer two may count in part."""
    taps = np.ones(math.ceil(width), np.float32)
    np.subtract.at(taps, [0, -1], (len(taps) - width) / 2)
    return taps / taps.sum()


def find_missing(averaged: Luma, look: Look) -> Luma:
    """Return what an estimate lacks to explain one frame, at the frame's size. averaged: from `average_pixels`."""
    factors = np.divide(averaged.shape, look.luma.shape)[::-1]
    to_moment = cv2.invertAffineTransform(look.matrix)
    to_estimate = factors[:, None] * to_moment
    to_estimate[:, 2] += (factors - 1) / 2 + (np.ceil(factors) + 1) % 2 / 2
    flags = cv2.INTER_CUBIC | cv2.WARP_INVERSE_MAP
    seen = cv2.warpAffine(averaged, to_estimate, look.luma.shape[::-1], flags=flags, borderMode=cv2.BORDER_REPLICATE)
    return cast(Luma, (look.luma - seen) * look.share)


def spread(plane: Luma, look: Look, shape: Sequence[int]) -> Luma:
    """Return a plane of one frame on the estimate's grid."""
    height, width = shape
    matrix = scale_affine(look.matrix, width / plane.shape[1], height / len(plane))
    larger = cv2.resize(plane, (width, height), interpolation=cv2.INTER_CUBIC)
    return cast(Luma, cv2.warpAffine(larger, matrix, (width, height), flags=cv2.INTER_LINEAR | cv2.WARP_INVERSE_MAP))


def scale_affine(matrix: NDArray[np.float32], across: float, down: float) -> NDArray[np.float64]:
    """Return an affine motion of pixels for an image that is so many times as wide and high; middles stay middles."""
    grow = np.array([[across, 0, (across - 1) / 2], [0, down, (down - 1) / 2], [0, 0, 1]])
    return (grow @ np.vstack([matrix, (0, 0, 1)]) @ np.linalg.inv(grow))[:2]
