"""Find which frames show the same picture, for the film repairs and for interpolation.

After compression or deinterlacing no repeat is exact. A picture is a short run of frames that differ far less from each
other than from the frames on both sides. Steady motion has no such runs, however slow it is.
"""

from collections.abc import Iterator, Mapping
from fractions import Fraction
from typing import NamedTuple

import cv2
import numpy as np

from image_core.images import get_white, scaled_size
from osediff_video.flow.duplicates import HELD_PEAK, HELD_SHARE
from osediff_video.flow.windows import slide_frames
from osediff_video.planes.yuv import Floats, read_yuv, resize_plane
from osediff_video.stage import Stage
from osediff_video.types import Frame

LONGEST_HOLD_S = 0.17
LONGEST_HOLD_FRAMES = 8
"""A longer run is a standstill, in which each frame is a picture."""

COMPARED_PIXELS = 320 * 180
CODEC_NOISE = 1.5

MOST_DRIFT = (0.05, 0.08)
"""Compared pixels by which a repeat may seem to move, right and down. Deinterlacing makes it bob."""


class Change(NamedTuple):
    """Hold the sum of squares and the peak of a difference, and whether the whole picture has moved."""

    energy: float
    peak: float
    has_moved: bool = False


REFINED = Change(energy=0.02, peak=0.15)
"""A codec goes on refining a picture in its repeats, by up to these shares of the change that led to it."""

UNRELATED = Change(np.inf, 255)
"""The change at both ends of a video."""


class Showing(NamedTuple):
    """Place a frame in its picture.

    start, end: the distances in frames to the picture's first frame and to the next picture.
    change: from the previous frame.
    """

    start: int = 0
    end: int = 1
    change: Change = UNRELATED


def count_longest_hold(rate: Fraction) -> int:
    """Return for how many frames a picture may be shown."""
    return int(np.clip(LONGEST_HOLD_S * rate, 2, LONGEST_HOLD_FRAMES))


def get_showing(frame: Frame) -> Showing:
    return frame.side.get(Showing) or Showing()


class Pictures(Stage):
    """Attach a `Showing` to each frame."""

    restarts = uses_device = False

    def __init__(self, rate: Fraction) -> None:
        self.longest = count_longest_hold(rate)
        self.context = self.lookahead = self.longest

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        for frame, changes in slide_frames(measure_changes(frames), self.longest - 1, self.longest):
            yield frame.with_side(find_picture(changes, self.longest))


def measure_changes(frames: Iterator[Frame]) -> Iterator[tuple[Frame, Change]]:
    previous = None
    for frame in frames:
        planes = read_smoothed(frame)
        yield frame, UNRELATED if previous is None else measure_change(previous, planes)
        previous = planes


def read_smoothed(frame: Frame) -> list[Floats]:
    height, width = frame.size
    size = scaled_size(height, width, min(0.5, (COMPARED_PIXELS / (height * width)) ** 0.5))
    planes = read_yuv(frame, size)
    if frame.alpha is not None:
        planes.append(resize_plane(frame.alpha, size) * np.float32(255 / get_white(frame.alpha)))
    return [cv2.blur(plane, (3, 3)) for plane in planes]


def measure_change(before: list[Floats], after: list[Floats]) -> Change:
    """Compare two frames at the same exposure: a projector's light also varies within a picture."""
    gain = np.clip((after[0].mean() + 1) / (abs(before[0].mean()) + 1), 0.7, 1.4)
    luma = before[0] * gain
    pairs = zip([luma, *before[1:]], after, strict=True)
    differences = np.concatenate([cv2.absdiff(*pair).ravel() for pair in pairs])
    above_noise = differences * (differences > CODEC_NOISE)
    energy = np.square(above_noise).sum()
    return Change(float(energy), float(differences.max()), has_moved(luma, after[0]))


def has_moved(before: Floats, after: Floats) -> bool:
    """Return whether a slight shift explains a difference, as when a shaking camera pauses."""
    difference = after - before
    for order, most in zip(((1, 0), (0, 1)), MOST_DRIFT, strict=True):
        slope = cv2.Sobel(before + after, cv2.CV_32F, *order, ksize=1, scale=1 / 4)
        if abs((slope * difference).mean()) > most * (np.square(slope).mean() + 1):
            return True
    return False


def is_duplicate(change: Change, motion: Change) -> bool:
    """Return whether a change is only noise beside that of a neighbour."""
    is_faint = change.peak < REFINED.peak * motion.peak
    is_slight = change.energy < REFINED.energy * motion.energy
    if change.peak > np.clip(motion.peak / 4, HELD_PEAK, 2 * HELD_PEAK):  # fine texture has more codec noise
        return is_faint and is_slight
    is_noise = (is_slight or not change.has_moved) and change.peak < 0.7 * motion.peak
    return (is_faint or is_noise) and change.energy < HELD_SHARE * motion.energy


def find_picture(changes: Mapping[int, Change], longest: int) -> Showing:
    """Return the longest run of repeats that frame 0 lies in. changes: by their frame's distance from it."""
    for length in range(longest, 1, -1):
        for start in range(1 - length, 1):
            end = start + length
            if start not in changes or end - 1 not in changes:
                continue
            motion = min(changes[start], changes.get(end, UNRELATED))
            if motion != UNRELATED and all(is_duplicate(changes[one], motion) for one in range(start + 1, end)):
                return Showing(start, end, changes[0])
    return Showing(change=changes[0])
