"""Describe the part of a source that is selected, on the clock of the source."""

from dataclasses import dataclass
from fractions import Fraction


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


WHOLE = Cut()
