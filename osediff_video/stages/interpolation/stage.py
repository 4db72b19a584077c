"""Raise the frame rate: put out each new frame from the two pictures that it lies between."""

import threading
from collections import deque
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cache, lru_cache, partial
from itertools import chain, pairwise
from operator import call

from osediff_video.flow.estimate import count_flow_threads
from osediff_video.media.writing.captions import spread_captions
from osediff_video.media.writing.levels import strip_frame
from osediff_video.options.video import VideoOptions
from osediff_video.prefetch import parallel_map
from osediff_video.sources.loop import Return
from osediff_video.stage import Format, Stage
from osediff_video.stages.film.view import View
from osediff_video.stages.interpolation.curves import Curve
from osediff_video.stages.interpolation.grids import Array
from osediff_video.stages.interpolation.network import WEIGHTS
from osediff_video.stages.interpolation.retiming import retime_format
from osediff_video.stages.interpolation.timing import Moment, count_bridged_frames, slide_window
from osediff_video.stages.interpolation.transition import Transition, make_working_picture
from osediff_video.types import Frame


@dataclass(frozen=True, eq=False)
class Entry:
    """Hold a frame with its `make_working_picture`. is_return: it closes a loop, and is not shown itself."""

    frame: Frame
    picture: list[Array]
    moment: Moment
    is_return: bool


class Interval:
    """Hold two pictures. The first thread that needs their motion estimates it."""

    def __init__(self, early: Entry, late: Entry) -> None:
        self.early, self.lock, self.estimate = early, threading.Lock(), cache(partial(make_transition, early, late))

    def draw(self, frame: Frame, share: float) -> Frame:
        """Give a frame the picture from a share of the way."""
        shown = self.early.frame
        if share:
            with self.lock:
                transition = self.estimate()
            shown = transition.at(share)
        return replace(frame, pixels=shown.pixels, original=shown.original, alpha=shown.alpha)


class Interpolation(Stage):
    """Follow `Timing`, and put out the frames of the new rate that begin during each source frame."""

    restarts = uses_device = False
    files = (WEIGHTS,)

    def __init__(self, options: VideoOptions, source: Format, segment_frames: int) -> None:
        self.video, self.source, self.segment_frames = options, source, segment_frames
        self.context = self.lookahead = count_bridged_frames(source.frame_rate) + 1

    def output(self, source: Format) -> Format:
        return retime_format(source, self.video)

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        if (first := next(frames, None)) is not None:
            yield from parallel_map(self.plan_frames(chain([first], frames)), call, count_flow_threads(*first.size))

    def plan_frames(self, frames: Iterator[Frame]) -> Iterator[Callable[[], Frame]]:
        """Yield what computes each new frame."""
        tick_s, is_empty, get_interval = self.output(self.source).time_base, False, lru_cache(1)(Interval)
        captions = deque[bytes](maxlen=self.context)  # of frames that a variable rate crowds out, and the present one
        for near in slide_window(map(make_entry, frames), self.context):
            if near[0].is_return:
                return
            own = near[0].frame
            needs_frame = is_empty or own.index % self.segment_frames == 0
            times = near[0].moment.clock.select_times(self.list_times(near), keeps_one=needs_frame)
            is_empty, is_cut = len(times) < 2 and needs_frame, own.cut
            if is_empty and (own.index + 1) % self.segment_frames == 0:  # a job cannot have an empty segment
                times = [own.pts * self.source.time_base, near[1].moment.start_s]
            captions.append(own.captions)
            spans = [(start, end) for start, end in pairwise(times) if round(end / tick_s) > round(start / tick_s)]
            for (time_s, end_s), part in zip(spans, spread_captions(b"".join(captions), len(spans)), strict=True):
                early, late, share = find_pictures(near, time_s)
                pts, end = round(time_s / tick_s), round(end_s / tick_s)
                frame = replace(own, pts=pts, duration=end - pts, cut=is_cut, captions=part)
                yield partial(get_interval(early, late).draw, frame, share)
                captions.clear()
                is_cut = False

    def list_times(self, near: Mapping[int, Entry]) -> list[Fraction]:
        frame, start_s, clock = near[0].frame, near[0].moment.start_s, near[0].moment.clock
        if 1 in near:
            return clock.times(start_s, near[1].moment.start_s, is_last=near[1].is_return)
        lasts_s = frame.duration * clock.tick_s or 1 / self.source.frame_rate
        if -1 in near and clock.is_pulled_down(frame, near[-1].frame):
            lasts_s = start_s - near[-1].moment.start_s
        return clock.times(start_s, start_s + lasts_s, is_last=True)


def make_entry(frame: Frame) -> Entry:
    moment = frame.side[Moment]
    if View in frame.side:  # the shake that was measured is gone
        moment = moment._replace(acceleration=None)
    return Entry(strip_frame(frame), make_working_picture(frame), moment, Return in frame.side)


def find_pictures(near: Mapping[int, Entry], time_s: Fraction) -> tuple[Entry, Entry, float]:
    """Return the pictures between which a time during frame 0 lies, and how far it is from the first to the second."""
    for distance, early in near.items():
        late = near.get(distance + early.moment.reach, early)
        first_s, second_s = early.moment.taken_s, late.moment.taken_s
        if first_s <= time_s < second_s:
            return early, late, float((time_s - first_s) / (second_s - first_s))
    has_arrived = near[0].moment.is_bridged or (near[0].moment.reach and time_s > near[0].moment.taken_s)
    still = near.get(1, near[0]) if has_arrived else near[0]
    return still, still, 0


def make_transition(early: Entry, late: Entry) -> Transition:
    span_s = float(late.moment.taken_s - early.moment.taken_s)
    ends = early.moment.acceleration, late.moment.acceleration
    return Transition(early.frame, late.frame, early.picture, late.picture, Curve(*ends, span_s))
