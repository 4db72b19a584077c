"""Decide the frame rate of `--interpolate` and `--slow-motion`, and the time of each new frame."""

import copy
import math
from bisect import bisect_left, bisect_right
from dataclasses import dataclass, replace
from fractions import Fraction

from osediff_video.media.cut import WHOLE, Cut, measure_rounding, select_cut
from osediff_video.options.parsing import MOST_RATE, exact_rate
from osediff_video.options.video import VideoOptions
from osediff_video.stage import Format
from osediff_video.types import Frame, Source

ROUNDING_S = Fraction(11, 10_000)
"""Times that differ by less are the same: Matroska rounds to milliseconds, and files copied from it keep that."""

FINEST_TICK_S, ROUNDED_TICK_S = Fraction(1, 1_000_000), Fraction(1, 100_000)
"""An exact clock that is finer than the first overflows in containers; times are then rounded to the second."""

FIELD_S = Fraction(1001, 60_000)


def choose_rate(own: Fraction, options: VideoOptions) -> tuple[Fraction, int | None]:
    """Return the new frames for each second of the source; and for each frame, if a whole factor is asked for.

    Raises ValueError.
    """
    asked, slowdown = options.interpolate or "1x", options.slowdown
    factor = Fraction(asked[:-1]) if asked.endswith("x") else None
    rate = factor * own if factor else Fraction(asked)
    if factor and rate.denominator > 10_000:  # of the average of a variable rate
        rate = max(own, exact_rate(rate).limit_denominator(1001))
    if rate * slowdown < own:
        least = f"the {'slowed ' * (slowdown > 1)}source's {float(own / slowdown):g} fps"
        raise ValueError(f"{float(rate):g} fps is below {least}; it only raises the frame rate")
    if rate > MOST_RATE:
        raise ValueError(f"that makes {float(rate):g} fps of {float(own):g}; the limit is {MOST_RATE} fps")
    return rate * slowdown, int(factor * slowdown) if factor and factor * slowdown % 1 == 0 else None


def retime_format(source: Format, options: VideoOptions) -> Format:
    """Return the format after interpolation, on the source's clock also in slow motion. Raises ValueError."""
    rate, factor = choose_rate(source.frame_rate, options)
    finer = factor or (1 / (rate * source.time_base)).denominator
    if source.time_base / finer < FINEST_TICK_S:
        finer = math.ceil(source.time_base / ROUNDED_TICK_S)
    return replace(source, frame_rate=rate, time_base=source.time_base / finer, is_retimed=True)


@dataclass(frozen=True)
class Clock:
    """Place the new frames, in seconds. No time depends on earlier ones, so nothing drifts.

    A whole factor divides each source frame, so a variable rate stays variable. A rate counts from the first frame.
    tick_s: of the source. first: the video's first frame. is_film: its frames may last two and three fields in turn.
    cut: a trim, which may begin and end within a source frame.
    """

    factor: int | None
    rate: Fraction
    tick_s: Fraction
    first: Frame
    is_film: bool
    cut: Cut = WHOLE

    def start(self, frame: Frame, previous: Frame | None) -> Fraction:
        """Return when a source frame begins. Soft pulldown is evened out, or its judder would be interpolated."""
        time_s, before = frame.pts * self.tick_s, self.fields(self.first) or 3
        if previous and self.is_pulled_down(frame, previous) and self.fields(previous) == before:
            time_s += (Fraction(5, 2) - before) * FIELD_S
        if self.factor:
            return time_s
        nearest_s = self.time(round(self.number(time_s)))
        return nearest_s if abs(nearest_s - time_s) < ROUNDING_S else time_s

    def times(self, start_s: Fraction, end_s: Fraction, is_last: bool) -> list[Fraction]:
        """Return the times of the new frames that begin during a source frame, and the end of the last of them."""
        if self.factor:
            return [start_s + (end_s - start_s) * part / self.factor for part in range(self.factor + 1)]
        first, end = math.ceil(self.number(start_s)), self.number(end_s)
        after = max(first + 1, round(end)) if is_last else math.ceil(end)
        return [self.time(number) for number in range(first, after + 1)]

    def select_times(self, times: list[Fraction], keeps_one: bool) -> list[Fraction]:
        """Return those of `times` whose frames are shown within the cut. keeps_one: also if it comes too late."""
        rounding_s = measure_rounding(self.rate)
        first = 0 if self.cut.start_s is None else bisect_right(times, self.cut.start_s + rounding_s) - 1
        first = max(0, min(first, len(times) - 2))
        end = len(times) if self.cut.end_s is None else bisect_left(times, self.cut.end_s - rounding_s)
        return times[first : max(end, first + keeps_one) + 1]

    def number(self, time_s: Fraction) -> Fraction:
        return (time_s - self.first.pts * self.tick_s) * self.rate

    def time(self, number: int) -> Fraction:
        return self.first.pts * self.tick_s + number / self.rate

    def is_pulled_down(self, frame: Frame, previous: Frame) -> bool:
        return self.is_film and {self.fields(frame), self.fields(previous)} == {2, 3}

    def fields(self, frame: Frame) -> int | None:
        return next((n for n in (2, 3) if abs(frame.duration * self.tick_s - n * FIELD_S) < ROUNDING_S), None)


def make_clock(options: VideoOptions, source: Source, frame: Frame) -> Clock:
    """Return the clock for a run that begins with this frame. A resumed one reads the video's first frame again."""
    first, info = next(copy.copy(source).frames()) if frame.index else frame.source, source.info
    rate, factor = choose_rate(info.frame_rate, options)
    is_film = info.codec == "mpeg2video" or round(info.frame_rate) == 24
    cut = select_cut(info, options.start_s, options.end_s, options.slowdown)
    return Clock(factor, rate, info.time_base, first, is_film, cut)
