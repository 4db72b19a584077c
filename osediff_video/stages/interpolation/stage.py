"""Raise the frame rate: decide between which two frames each new one lies, and where the picture stands still."""

import copy
from collections import deque
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import lru_cache
from itertools import chain, count, islice, pairwise

import cv2
import numpy as np

from osediff_video.flow.duplicates import HELD_PEAK, HELD_SHARE, Change
from osediff_video.flow.estimate import estimate_flow
from osediff_video.flow.warp import warp
from osediff_video.media.writing.captions import spread_captions
from osediff_video.media.writing.levels import strip_frame
from osediff_video.options import VideoOptions
from osediff_video.stage import Format, Stage
from osediff_video.stages.interpolation.grids import Array, halve_image
from osediff_video.stages.interpolation.network import WEIGHTS
from osediff_video.stages.interpolation.retiming import Clock, parse_factor, retime_format
from osediff_video.stages.interpolation.transition import Transition, make_working_picture
from osediff_video.types import Frame, Source

BRIDGED_S, MOST_BRIDGED = 0.135, 6
"""Duplicates are bridged where a picture lasts at most so long, as in animation on threes, and so many frames."""

PAUSE_FRAMES, PAUSE_S = 2.5, (0.2, 0.55)
"""A frame that lasts longer than so many usual ones, within these limits, is a pause."""

REFINED = Change(energy=0.02, peak=0.15)
"""A codec goes on refining a picture in its duplicates, by up to these shares of the change that led to it."""

JUMP_RATIO, LEAST_JUMP = 10, 12
"""At a jump cut the background stays, but so much more is unexplained than in the steps beside it."""

CODEC_NOISE, NOISE = 1, 6
START = Change(np.inf, 255)


@dataclass(frozen=True, eq=False)
class Entry:
    """Hold a source frame, its `make_working_picture`, its time, and its change from the previous frame.

    unexplained: see `measure_unexplained`.
    """

    frame: Frame
    picture: list[Array]
    start_s: Fraction
    change: Change
    unexplained: float


Window = Mapping[int, Entry]
"""The context, the present frame and the lookahead, by their numbers."""


class Interpolation(Stage):
    """Put out the frames of the new rate that begin during each source frame. They depend on its window alone."""

    restarts = False
    files = (WEIGHTS,)

    def __init__(self, options: VideoOptions, source: Source, segment_frames: int) -> None:
        self.asked, self.detects_cuts = str(options.interpolate), options.cuts == "auto"
        self.source, self.segment_frames, info = source, segment_frames, source.info
        self.context = self.lookahead = int(np.clip(BRIDGED_S * info.frame_rate, 2, MOST_BRIDGED))
        self.pause_s = float(np.clip(PAUSE_FRAMES / info.frame_rate, *PAUSE_S))
        self.timing = self.output(Format(info.height, info.width, info.bit_depth, info.frame_rate, info.time_base))

    def output(self, source: Format) -> Format:
        return retime_format(source, self.asked)

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        if (first := next(frames, None)) is None:
            return
        clock, tick_s, is_empty = self.clock(first), self.timing.time_base, False
        transition = lru_cache(1)(lambda a, b: Transition(a.frame, b.frame, a.picture, b.picture))
        captions = deque[bytes](maxlen=self.context)  # of frames that a variable rate crowds out, and the present one
        for index, window in slide_window(make_entries(chain([first], frames), clock), first.index, self.context):
            own, times = window[index], self.times(window, index, clock)
            is_empty = len(times) < 2 and (is_empty or index % self.segment_frames == 0)
            if is_empty and (index + 1) % self.segment_frames == 0:  # a job cannot have an empty segment
                times = [own.frame.pts * clock.tick_s, window[index + 1].start_s]
            captions.append(own.frame.captions)
            (early, late), is_cut = self.ends(window, index), own.frame.cut
            spans = [(start, end) for start, end in pairwise(times) if round(end / tick_s) > round(start / tick_s)]
            for (time_s, end_s), part in zip(spans, spread_captions(b"".join(captions), len(spans)), strict=True):
                pts, end, shown = round(time_s / tick_s), round(end_s / tick_s), own.frame
                if early.start_s < time_s < late.start_s:
                    shown = transition(early, late).at(float((time_s - early.start_s) / (late.start_s - early.start_s)))
                frame = replace(own.frame, pixels=shown.pixels, original=shown.original, alpha=shown.alpha)
                yield replace(frame, pts=pts, duration=end - pts, cut=is_cut, captions=part)
                captions.clear()
                is_cut = False

    def clock(self, frame: Frame) -> Clock:
        """Return the clock for a run that begins with this frame. A resumed one reads the video's first frame again."""
        first, info = next(copy.copy(self.source).frames()) if frame.index else frame.source, self.source.info
        is_film = info.codec == "mpeg2video" or round(info.frame_rate) == 24
        return Clock(parse_factor(self.asked), self.timing.frame_rate, info.time_base, first, is_film)

    def times(self, window: Window, index: int, clock: Clock) -> list[Fraction]:
        own = window[index]
        if following := window.get(index + 1):
            return clock.times(own.start_s, following.start_s, is_last=False)
        lasts_s = own.frame.duration * clock.tick_s or 1 / self.source.info.frame_rate
        if index - 1 in window and clock.is_pulled_down(own.frame, window[index - 1].frame):
            lasts_s = own.start_s - window[index - 1].start_s
        return clock.times(own.start_s, own.start_s + lasts_s, is_last=True)

    def ends(self, window: Window, index: int) -> tuple[Entry, Entry]:
        """Return the two frames between which the picture moves during a frame; itself twice if it stands still."""
        (start, end), still = find_duplicates_around(window, index, self.context), (window[index], window[index])
        if end not in window:
            return still
        early, late = window[start], window[end]
        if late.start_s - early.start_s > self.pause_s or not late.change.peak:
            return still
        if end - start == 1:
            beside = [one for one in (early, window.get(end + 1)) if one and one.change != START]
            is_slide = beside and all(is_duplicate(one.change, late.change) for one in beside)
            is_jump = self.detects_cuts and beside and all(is_jump_beside(late, one) for one in beside)
            return still if late.frame.cut or is_slide or is_jump else (early, late)
        # next to duplicates, the detector takes every step of fast motion for a cut; dropped frames lengthen the step
        most_energy = 1.5 * early.change.energy * (1 if is_jump_beside(late, early) else end - start) ** 2
        is_step = self.detects_cuts and late.change.energy < most_energy
        is_cut = late.frame.cut and not (is_step and early.frame.settings_index == late.frame.settings_index)
        return still if is_cut else (early, late)


def make_entries(frames: Iterator[Frame], clock: Clock) -> Iterator[Entry]:
    last: Entry | None = None
    for frame in frames:
        picture, start_s = make_working_picture(frame), clock.start(frame, last.frame if last else None)
        change = measure_change(last.picture, picture) if last else START
        unexplained = measure_unexplained(last.picture[0], picture[0]) if last else np.inf
        yield (last := Entry(strip_frame(frame), picture, start_s, change, unexplained))


def slide_window(items: Iterator[Entry], first: int, reach: int) -> Iterator[tuple[int, Window]]:
    window = dict(enumerate(islice(items, reach), first))
    for index in count(first):
        window.pop(index - reach, None)
        window.update(enumerate(islice(items, 1), index + reach))
        if index not in window:
            return
        yield index, window


def measure_change(before: list[Array], after: list[Array]) -> Change:
    """Compare two working pictures, smoothed: after compression no duplicate is exact."""
    a, b = (cv2.blur(np.vstack([halve_image(y), u, v]), (3, 3)) for y, u, v in (before, after))
    difference = cv2.absdiff(a, b)
    above_noise = cv2.threshold(difference, CODEC_NOISE, 0, cv2.THRESH_TOZERO)[1]
    return Change(cv2.norm(above_noise, cv2.NORM_L2SQR), float(difference.max()))


def measure_unexplained(before: Array, after: Array) -> float:
    """Return the mean square of what neither motion, light nor noise explains between two working lumas."""
    a, b = (cv2.GaussianBlur(halve_image(luma), (3, 3), 0) for luma in (before, after))
    difference = np.subtract(warp(a, cv2.merge(list(estimate_flow(b, a))), cv2.INTER_LINEAR), b, dtype=np.float32)
    rows, columns = (side // 10 for side in b.shape)  # a pan brings new content in at the borders
    inner = difference[rows:-rows, columns:-columns]
    return float(np.square(np.maximum(np.abs(inner - np.median(inner)) - NOISE, 0)).mean())


def is_jump_beside(entry: Entry, neighbour: Entry) -> bool:
    return entry.unexplained > JUMP_RATIO * neighbour.unexplained + LEAST_JUMP


def is_duplicate(change: Change, motion: Change) -> bool:
    """Return whether a change is only noise beside that of a neighbour. Steady motion never is, however slow."""
    if change.peak <= HELD_PEAK:
        return change.energy < HELD_SHARE * motion.energy
    return change.peak < REFINED.peak * motion.peak and change.energy < REFINED.energy * motion.energy


def find_duplicates_around(window: Window, index: int, most: int) -> tuple[int, int]:
    """Return the first frame that shows a frame's picture, and the next with another. In a pause each stands alone."""
    for length in range(most, 1, -1):
        for start in range(index - length + 1, index + 1):
            if start in window and (end := start + length) in window:
                motion = min(window[start].change, window[end].change)
                if all(is_duplicate(window[inner].change, motion) for inner in range(start + 1, end)):
                    return start, end
    return index, index + 1
