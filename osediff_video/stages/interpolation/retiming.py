"""Decide the frame rate of `--interpolate`, and the time of each new frame."""

import math
from dataclasses import dataclass, replace
from fractions import Fraction

from osediff_video.parsing import MOST_RATE, exact_rate
from osediff_video.stage import Format
from osediff_video.types import Frame

ROUNDING_S = Fraction(11, 10_000)
"""Times that differ by less are the same: Matroska rounds to milliseconds, and files copied from it keep that."""

FINEST_TICK_S, ROUNDED_TICK_S = Fraction(1, 1_000_000), Fraction(1, 100_000)
"""An exact clock that is finer than the first overflows in containers; times are then rounded to the second."""

FIELD_S = Fraction(1001, 60_000)


def parse_factor(asked: str) -> int | None:
    """Return the 2 of "2x"; None for a rate, and for a factor such as 2.5x."""
    return int(asked[:-1]) if asked.endswith("x") and asked[:-1].isdigit() else None


def retime_format(source: Format, asked: str) -> Format:
    """Return the format after interpolation. asked: as `parse_interpolation` returns it. Raises ValueError."""
    factor, own = parse_factor(asked), source.frame_rate
    rate = Fraction(asked[:-1]) * own if asked.endswith("x") else Fraction(asked)
    if asked.endswith("x") and rate.denominator > 10_000:  # of the average of a variable rate
        rate = max(own, exact_rate(rate).limit_denominator(1001))
    if rate < own:
        raise ValueError(f"{float(rate):g} fps is below the source's {float(own):g} fps; it only raises the frame rate")
    if rate > MOST_RATE:
        raise ValueError(f"that makes {float(rate):g} fps of {float(own):g}; the limit is {MOST_RATE} fps")
    finer = factor or (1 / (rate * source.time_base)).denominator
    if source.time_base / finer < FINEST_TICK_S:
        finer = math.ceil(source.time_base / ROUNDED_TICK_S)
    return replace(source, frame_rate=rate, time_base=source.time_base / finer, is_retimed=True)


@dataclass(frozen=True)
class Clock:
    """Place the new frames, in seconds. No time depends on earlier ones, so nothing drifts.

    A whole factor divides each source frame, so a variable rate stays variable. A rate counts from the first frame.
    tick_s: of the source. first: the video's first frame. is_film: its frames may last two and three fields in turn.
    """

    factor: int | None
    rate: Fraction
    tick_s: Fraction
    first: Frame
    is_film: bool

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

    def number(self, time_s: Fraction) -> Fraction:
        return (time_s - self.first.pts * self.tick_s) * self.rate

    def time(self, number: int) -> Fraction:
        return self.first.pts * self.tick_s + number / self.rate

    def is_pulled_down(self, frame: Frame, previous: Frame) -> bool:
        return self.is_film and {self.fields(frame), self.fields(previous)} == {2, 3}

    def fields(self, frame: Frame) -> int | None:
        return next((n for n in (2, 3) if abs(frame.duration * self.tick_s - n * FIELD_S) < ROUNDING_S), None)
