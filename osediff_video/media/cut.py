"""Describe the part of a source that is selected, on the clock of the source."""

import math
from dataclasses import dataclass, replace
from fractions import Fraction

from osediff_video.types import MILLISECOND, Frame, VideoInfo


@dataclass(frozen=True)
class Cut:
    """Describe the selected part in seconds of the source's clock; with a start, everything moves to begin at zero.

    zero_s: what becomes zero without a start, see `VideoInfo`. slowdown: the result's clock is so many times slower.
    """

    start_s: Fraction | None = None
    end_s: Fraction | None = None
    zero_s: Fraction = Fraction(0)
    slowdown: Fraction = Fraction(1)

    def __bool__(self) -> bool:
        return self.is_part or bool(self.zero_s)

    @property
    def is_part(self) -> bool:
        return self.start_s is not None or self.end_s is not None

    @property
    def changes_times(self) -> bool:
        return self.is_part or self.slowdown != 1

    @property
    def shift_s(self) -> Fraction:
        return self.zero_s if self.start_s is None else self.start_s

    def since(self, origin_s: Fraction) -> Cut:
        """Return the same part on a clock that begins at `origin_s`, as that of a file beside the source does."""
        start_s = None if self.start_s is None else self.start_s - origin_s
        end_s = None if self.end_s is None else self.end_s - origin_s
        return Cut(start_s, end_s, slowdown=self.slowdown)

    def shift(self, time_base: Fraction) -> int:
        """Return what is subtracted from every time, in units of `time_base`."""
        return round(self.shift_s / time_base)

    def shift_result(self, time_base: Fraction) -> int:
        """Return the same for times on the result's clock."""
        return self.shift(time_base / self.slowdown)

    def clip(self, frame: Frame, time_base: Fraction) -> Frame:
        """Return a frame of the result, shortened to this part as far as its clock allows."""
        tick_s = time_base / self.slowdown
        pts = frame.pts if self.start_s is None else max(frame.pts, math.floor(self.start_s / tick_s))
        end = frame.pts + frame.duration
        end = end if self.end_s is None else min(end, math.ceil(self.end_s / tick_s))
        return replace(frame, pts=pts, duration=max(1, end - pts)) if self.is_part else frame


WHOLE = Cut()


def select_cut(info: VideoInfo, start_s: Fraction | None, end_s: Fraction | None, slowdown: Fraction) -> Cut:
    """Return the part between two times that count from the first frame."""
    end_s = None if end_s is None else end_s + info.begins_s
    if not start_s:  # --start 0 is the beginning, with its audio and timecode
        return Cut(None, end_s, info.zero_s, slowdown)
    return Cut(start_s + info.begins_s, end_s, info.zero_s, slowdown)


def measure_rounding(frame_rate: Fraction) -> Fraction:
    """Return the seconds by which a time may miss that of a frame, since users and containers round."""
    return min(MILLISECOND, 1 / (4 * frame_rate))
