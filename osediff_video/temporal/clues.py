"""Compute per-pixel confidence features from two frames and their optical flow."""

from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from osediff_video.temporal.flow import Motion, positions, remap
from osediff_video.temporal.luma import Luma

AT_REST, FAINT = (0.4, 0.7), 0.01
"""How much a place differs from what stood there before, as a share of how much it does along its motion: up to the
first it is at rest, from the second on it moves."""

SAME_MOTION_PX, SLOW_PX, FAST_PX = 0.15, 0.1, 2.0
"""Where a sign is half given: that one thing moves before another, that something moves at all, and quickly."""

MIN_CONFIDENCE = 0.05
"""Below this confidence in the motion less and less is carried along it, whatever else speaks for that."""

AROUND_PX, TRUSTED = 4, (0.3, 0.7)
"""Confidence around a place: up to the first the plain enlargement stays as it is, as in a fade or behind a hand."""

SAME_SCENE = 0.4, 0.6
"""The same of a whole frame: after a cut that nobody found, some places agree by chance."""

ACTIVE_PX = 0.015, 0.05
"""From which motion on a frame sees anything new, and from which on in full."""

SIGNS = 8


class Clues(NamedTuple):
    """Hold what is known of a frame on the grid on which it came, each (h, w, C).

    motion: pixels right and down to the frame before; how much is carried from there; how much the levels count.
    levels: its luma; the finest detail of that; how it differs from the frame before, along the motion and in place.
    signs: numbers of about 0 to 1 that speak for or against trust, `SIGNS` of them.
    activity: 0 where all is at rest, 1 where it moves; (h, w).
    """

    motion: NDArray[np.float32]
    levels: NDArray[np.float32]
    signs: NDArray[np.float32]
    activity: NDArray[np.float32]


def clues_of(before: Luma, now: Luma, motion: Motion, scale: float) -> Clues:
    """Compare a frame with the one before it. motion: back to that. scale: by how much its estimate is larger."""
    in_place, along = now - before, now - remap(before, positions(*now.shape) + motion.flow)
    left_in_place, left_along = (smooth(smooth(left, 0.7) ** 2, 1.5) for left in (in_place, along))
    # dense search takes along what lies beside a thing that moves, such as thin lines behind a hand
    moves = ramp(left_in_place / (left_along + FAINT), *AT_REST)
    right, down = (part * moves for part in cv2.split(motion.flow))
    squared = right * right + down * down
    of_all = smooth(right, 2) ** 2 + smooth(down, 2) ** 2
    speed, spread = np.sqrt(squared), np.abs(smooth(squared, 2) - of_all)
    signs = [
        motion.confidence,
        half_at(SAME_MOTION_PX**2, spread),
        half_at(SLOW_PX, speed),
        half_at(FAST_PX, speed),
        half_at(2, np.sqrt(left_in_place)),
        half_at(2, np.sqrt(left_along)),
        half_at(1, np.full_like(now, motion.noise)),
        np.full_like(now, 4 / scale - 1),
    ]
    validity, trust = ramp(motion.confidence, 0, MIN_CONFIDENCE), ramp(smooth(motion.confidence, AROUND_PX), *TRUSTED)
    trust *= same_scene(motion)
    return Clues(
        cv2.merge([right, down, validity * trust, trust]),
        cv2.merge(
            [now, now - smooth(now, 1), validity * (in_place + moves * (along - in_place)), validity * in_place / 4]
        ),
        cv2.merge(signs),
        ramp(np.sqrt(of_all), *ACTIVE_PX),
    )


def same_scene(motion: Motion) -> float:
    """Return how sure it is that two frames show one scene, from 0 to 1."""
    return float(np.interp(motion.confidence.mean(), SAME_SCENE, (0, 1)))


def smooth(plane: Luma, sigma_px: float) -> Luma:
    return cv2.GaussianBlur(plane, (0, 0), sigma_px)


def ramp(values: Luma, low: float, high: float) -> Luma:
    """Return 0 up to `low`, 1 from `high` on, and a line between them."""
    return np.clip((values - low) / (high - low), 0, 1)


def half_at(middle: float, values: Luma) -> Luma:
    """Bring values that are not negative below 1."""
    return values / (values + middle)
