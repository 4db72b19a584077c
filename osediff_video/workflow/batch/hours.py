"""Work in some hours of the day alone: what is made by then stays, and the rest waits for the next time."""

import re
import time
from collections.abc import Callable
from dataclasses import dataclass
from datetime import datetime
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from osediff_video.types.progress import Progress

LOOK_S = 30.0
"""How often a waiting run looks at the clock, which may be set, or sleep with the machine."""


class TimeIsUpError(Exception):
    """End a run whose hours are over; its finished segments are kept."""


@dataclass(frozen=True)
class Hours:
    """Hold when work may be done, in minutes since midnight, local time; `end` may lie on the next day."""

    begin: int
    end: int

    def __str__(self) -> str:
        return "-".join(f"{minute // 60:02}:{minute % 60:02}" for minute in (self.begin, self.end))

    def are_now(self) -> bool:
        """Return whether work may be done now."""
        now = datetime.now().astimezone()
        minute = now.hour * 60 + now.minute
        if self.begin <= self.end:
            return self.begin <= minute < self.end or self.begin == self.end
        return minute >= self.begin or minute < self.end

    def wait(self, sleep: Callable[[float], None] = time.sleep) -> None:
        """Return when work may be done."""
        while not self.are_now():
            sleep(LOOK_S)

    def checked(self, progress: "Callable[[Progress], None]") -> "Callable[[Progress], None]":
        """Return a `progress` that raises TimeIsUpError once a segment is finished after the end."""
        kept = 0

        def told(state: "Progress") -> None:
            nonlocal kept
            progress(state)
            before, kept = max(kept, state.resumed), state.kept
            if kept > before and not self.are_now():
                raise TimeIsUpError

        return told


def parse_hours(words: str) -> Hours:
    """Return the hours that "22:00-07:00" or "22-7" names. Raises ValueError."""
    match = re.fullmatch(r"(\d{1,2})(?::(\d\d))?\s*-\s*(\d{1,2})(?::(\d\d))?", words.strip(), re.ASCII)
    times = [int(part or 0) for part in match.groups()] if match else [99, 0, 0, 0]
    if max(times[0], times[2]) > 24 or max(times[1], times[3]) > 59:
        raise ValueError(f"expected hours such as 22:00-07:00, got {words[:40]!r}")
    return Hours((times[0] * 60 + times[1]) % 1440, (times[2] * 60 + times[3]) % 1440)
