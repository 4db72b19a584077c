"""Remove dot crawl and rainbows with a temporal comb filter: `--dedot`.

Both come from the colour subcarrier, whose phase repeats every two frames in NTSC and every four in PAL. So the mean
of four frames is free of them. It is taken only where the picture changes from frame to frame but returns after four.
"""

from collections import deque
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import reduce
from typing import NamedTuple

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import read_plane, sum_weighted
from image_core.arrays.filters import read_area_mean, stretch
from image_core.images import Values
from image_core.upscalers.added_detail import ramp
from osediff_video.flow.windows import slide_frames
from osediff_video.planes.picture import get_planes, get_unit
from osediff_video.stage import Stage
from osediff_video.stages.per_scene import take_scene
from osediff_video.stages.source import replace_source_planes
from osediff_video.types import Frame, Planes

PERIOD = 4
CELL_PX = 4

PERIODIC = (0.8, 1.1)
"""The distance from the mean, divided by the change after a period. Noise and motion stay below 0.75."""

MOVING = (3.0, 6.0)
"""The range of smoothed luma over a period, in 8-bit code values. The dots are too fine to count."""


class Entry(NamedTuple):
    """Hold a frame with its Y, U and V.

    luma: in smoothed cells. changes: of each plane since a period ago; empty in the first period.
    """

    frame: Frame
    yuv: Sequence[NDArray]
    luma: Values
    changes: Sequence[NDArray]


class Dedot(Stage):
    """stride: frames for each frame of the signal; 2 after double-rate deinterlacing."""

    uses_device = False

    def __init__(self, stride: int = 1) -> None:
        self.stride = stride
        self.context = self.lookahead = (2 * PERIOD - 1) * stride

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        measured = ((entry.frame, entry) for entry in self.measure_frames(take_scene(frames)))
        for frame, window in slide_frames(measured, self.context, self.lookahead):
            offsets = [offset for offset in window if offset % self.stride == 0]
            near = [window[offset] for offset in offsets]
            place = offsets.index(0)
            first = max(0, min(place - PERIOD, len(near) - 2 * PERIOD))
            if len(near) < 2 * PERIOD:
                yield frame
            else:
                yield filter_frame(near[first : first + 2 * PERIOD], place - first)

    def measure_frames(self, frames: Iterator[Frame]) -> Iterator[Entry]:
        earlier = deque[Sequence[NDArray]](maxlen=PERIOD * self.stride)
        for frame in frames:
            planes = get_planes(frame)
            yuv = planes.y, planes.u, planes.v
            before = earlier[0] if len(earlier) == earlier.maxlen else ()
            changes = list(map(cv2.absdiff, yuv, before))
            yield Entry(frame, yuv, average_cells(planes.y, planes), changes)
            earlier.append(yuv)


def average_cells(plane: NDArray, planes: Planes) -> Values:
    grid = [-(-side // CELL_PX) for side in planes.y.shape]
    cells = read_area_mean(plane, grid).compute() / get_unit(planes)
    return np.asarray(cv2.GaussianBlur(cells, (3, 3), 0), np.float32)


def filter_frame(two_periods: Sequence[Entry], place: int) -> Frame:
    """Return one of eight frames of the signal without what alternates."""
    entry = two_periods[place]
    period = two_periods[:PERIOD] if place < PERIOD else two_periods[PERIOD:]
    still = 1 - ramp(np.ptp([one.luma for one in period], axis=0), MOVING)
    planes = get_planes(entry.frame)
    filtered = []
    for index, own in enumerate(entry.yuv):
        mean = sum_weighted([one.yuv[index] for one in period], [1 / PERIOD] * PERIOD).compute(planes.bit_depth)
        distance = average_cells(cv2.absdiff(own, mean), planes)
        change = average_cells(reduce(cv2.max, (one.changes[index] for one in two_periods[PERIOD:])), planes)
        sampled = change[::4, ::4]
        noise = np.quantile(sampled, 0.25)
        change -= np.minimum(change, noise) / 2  # the largest of four doubles the noise
        weight = still * ramp(distance / (change + 0.1), PERIODIC)
        filtered.append(((read_plane(mean) - own) * stretch(weight, own.shape) + own).compute(planes.bit_depth))
    y, u, v = filtered
    return replace_source_planes(entry.frame, replace(planes, y=y, u=u, v=v))
