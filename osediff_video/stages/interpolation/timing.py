"""Decide when each picture of the source was taken, and whether it moves on to the next.

This runs before the model, where its long window costs little.
"""

from collections import deque
from collections.abc import Callable, Iterator, Mapping, Sequence
from fractions import Fraction
from itertools import chain, islice
from typing import NamedTuple

import cv2
import numpy as np

from osediff_video.options.video import VideoOptions
from osediff_video.shots.edits import MOST_REACH, Edit, find_edits
from osediff_video.sources.loop import Return
from osediff_video.stage import Stage
from osediff_video.stages.interpolation.curves import estimate_acceleration
from osediff_video.stages.interpolation.grids import Array, halve_image
from osediff_video.stages.interpolation.retiming import Clock, make_clock
from osediff_video.stages.interpolation.steps import Step, Window, is_moving, match_lumas
from osediff_video.stages.interpolation.transition import make_working_picture
from osediff_video.stages.pictures import get_showing
from osediff_video.types import Frame, Source

BRIDGED_S, MOST_BRIDGED = 0.135, 6
"""Duplicates are bridged where a picture lasts at most so long, as in animation on threes, and so many frames."""

PAUSE_FRAMES, PAUSE_S = 2.5, (0.2, 0.55)
"""A frame that lasts longer than so many usual ones, within these limits, is a pause."""

LONGEST_CADENCE = 12
"""Frames after which a pattern of duplicates repeats, as that of 25 fps stored as 60 does."""


class Moment(NamedTuple):
    """Place a source frame in time.

    start_s: when it begins. taken_s: when its picture was taken. is_bridged: it is a duplicate, and is replaced.
    reach: after how many frames the picture that it moves to follows; 0 if it stands still.
    acceleration: see `estimate_acceleration`.
    """

    clock: Clock
    start_s: Fraction
    taken_s: Fraction
    is_bridged: bool
    reach: int
    acceleration: Array | None = None


Placed = tuple[Step, Moment]


def describe_pauses(frame_rate: Fraction) -> list[str]:
    """Return a note if every frame at this rate is a pause."""
    if 1 / frame_rate <= PAUSE_S[1]:
        return []
    return [f"interpolation repeats a frame that lasts over {PAUSE_S[1]:g} s, as a slide or a pause"]


def count_bridged_frames(rate: Fraction) -> int:
    return int(np.clip(BRIDGED_S * rate, 2, MOST_BRIDGED))


class Timing(Stage):
    """Follow `Pictures`, and attach a `Moment` to each frame."""

    restarts = uses_device = False

    def __init__(self, options: VideoOptions, source: Source) -> None:
        self.video, self.source, rate = options, source, source.info.frame_rate
        self.most, self.pause_s = count_bridged_frames(rate), float(np.clip(PAUSE_FRAMES / rate, *PAUSE_S))
        self.context = self.lookahead = 2 * self.most + LONGEST_CADENCE + MOST_REACH + 1

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        if (first := next(frames, None)) is None:
            return
        clock, waiting = make_clock(self.video, self.source, first), deque[Frame]()
        edits = find_edits(chain([first], frames), self.source.info.frame_rate)  # `Frame.cut` leaves out jump cuts
        steps = measure_steps(edits, clock, waiting.append, self.video.cuts == "auto")
        placed = ((near[0], self.place_frame(near, clock)) for near in slide_window(steps, self.most))
        for near in slide_window(map(even_out_cadence, slide_window(placed, LONGEST_CADENCE)), self.most):
            yield waiting.popleft().with_side(add_acceleration(near))

    def place_frame(self, near: Window, clock: Clock) -> Moment:
        start_s = near[0].start_s
        start, end, _ = near[0].showing
        if end - start > self.most or start not in near:  # in a pause each frame stands alone
            start, end = 0, 1
        is_soon = end in near and near[end].start_s - near[start].start_s <= self.pause_s
        moves = is_soon and is_moving(near, start, end)
        return Moment(clock, start_s, start_s, moves and start < 0, end if moves and start == 0 else 0)


def measure_steps(
    edits: Iterator[tuple[Frame, Edit]], clock: Clock, keep: Callable[[Frame], None], detects_cuts: bool
) -> Iterator[Step]:
    previous = None
    previous_luma: Array | None = None
    for frame, edit in edits:
        keep(frame)
        luma = cv2.GaussianBlur(halve_image(make_working_picture(frame)[0]), (3, 3), 0)
        match = None if previous_luma is None else match_lumas(luma, previous_luma)
        is_return = Return in frame.side
        is_edit = edit is not Edit.NONE
        if not is_return:  # which is always marked as a new scene
            is_edit = frame.cut or (is_edit and detects_cuts)
        yield Step(luma, clock.start(frame, previous), is_edit, is_return, get_showing(frame), match)
        previous = frame
        previous_luma = luma


def slide_window[T](items: Iterator[T], reach: int) -> Iterator[Mapping[int, T]]:
    """Yield for each item those around it, by their distance from it."""
    window = dict(enumerate(islice(items, reach), 1))
    while True:
        window = {distance - 1: item for distance, item in window.items() if distance > -reach}
        window.update(enumerate(islice(items, 1), reach))
        if 0 not in window:
            return
        yield window


def even_out_cadence(near: Mapping[int, Placed]) -> Placed:
    """Space the pictures evenly where duplicates follow a pattern. A single one stands for a dropped frame."""
    step, moment = near[0]
    for part in (list(near), [one for one in near if one >= 0], [one for one in near if one <= 0]):
        # a last duplicate has nothing to move on to, and is not marked
        if period := find_period([near[one][1].is_bridged for one in part[:-1]]):
            pictures = [one for one in part if not near[one][1].is_bridged]
            first = [one for one in pictures if one < part[0] + period]
            errors = {one: one - Fraction(number * period, len(first)) for number, one in enumerate(pictures)}
            least, most = (pick(errors[one] for one in first) for pick in (min, max))
            if most - least < 1 and 0 in errors and least <= errors[0] <= most:
                frame_s = min(abs(near[one][1].start_s - moment.start_s) for one in (-1, 1) if one in near)
                return step, moment._replace(taken_s=moment.start_s + ((least + most) / 2 - errors[0]) * frame_s)
    return step, moment


def find_period(marks: Sequence[bool]) -> int:
    """Return after how many marks they repeat, if they show twice and are not all alike; else 0."""
    periods = range(2, len(marks) // 2 + 1) if len(set(marks)) > 1 else ()
    return next((period for period in periods if marks[period:] == marks[:-period]), 0)


def add_acceleration(near: Mapping[int, Placed]) -> Moment:
    step, moment = near[0]
    before = next((one for distance, (_, one) in near.items() if distance < 0 and one.reach == -distance), None)
    if not (before and moment.reach and step.match):
        return moment
    following, after = near[moment.reach]
    spans_s = float(moment.taken_s - before.taken_s), float(after.taken_s - moment.taken_s)
    if min(spans_s) <= 0:
        return moment
    return moment._replace(
        acceleration=estimate_acceleration(step.match, match_lumas(step.luma, following.luma), *spans_s)
    )
