"""Smooth the target statistics of the AdaIN colour fix over time, against colour flicker."""

from collections import deque
from collections.abc import Iterable, Iterator

import cv2
import numpy as np

from image_core.arrays.color import ColorStats
from osediff_video.planes.picture import Picture
from osediff_video.stages.motion import get_movement
from osediff_video.types import Frame

STATS_FRAMES = 8
STATS_SPAN = 24
"""Positions after which an image that was not seen again is forgotten, so that reading may begin anywhere."""

SAME_STATS = 1 / 255
"""A difference in mean or deviation that is rather flicker than light, in parts of white."""


def smooth_color_stats(frames: Iterable[Frame]) -> Iterator[Frame]:
    """Give each frame the shift and gain that take its statistics to their running mean within the scene.

    A mean over the last eight images that differ, each weighing less the more it differs, exp(-(d / tau)^2 / 2): noise
    and the pulse of a codec are smoothed, a fade or a flash is not delayed. It depends on the last 24 frames alone.
    """
    recent: deque[tuple[int, np.ndarray]] = deque(maxlen=STATS_FRAMES)
    for frame in frames:
        if frame.cut:
            recent.clear()
        if get_movement(frame).is_identical and recent:
            recent[-1] = (frame.index, recent[-1][1])
        else:
            recent.append((frame.index, measure_statistics(frame)))
        while recent[0][0] <= frame.index - STATS_SPAN:
            recent.popleft()
        current = recent[-1][1]
        known = np.stack([stats for _, stats in recent])
        weight = np.exp(-((np.abs(known - current).max((1, 2)) / SAME_STATS) ** 2) / 2)
        mean, deviation = np.tensordot(weight / weight.sum(), known, 1)
        own_deviation = current[1]
        ratio = deviation / np.maximum(own_deviation, 1e-6)
        gain = np.where(own_deviation > 0, ratio, 1)
        yield frame.with_side(ColorStats(tuple(mean - current[0]), tuple(gain)))


def measure_statistics(frame: Frame) -> np.ndarray:
    """Return mean and standard deviation of each channel in parts of white, (2, 3)."""
    image = frame.side[Picture].read_source_rgb()
    return np.stack(cv2.meanStdDev(image))[..., 0] / np.iinfo(image.dtype).max
