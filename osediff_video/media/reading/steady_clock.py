"""Give audio the times at which it is played. Browsers and network cameras stamp it when it arrives, unevenly."""

from collections import deque
from collections.abc import Iterator

LEAST_GAP_S = 0.02
"""A shorter step between audio frames is the container's rounding; players ignore it."""

PATIENCE_S = 1
"""Timestamps that return within this time have only strayed."""


class SteadyClock[Item]:
    """Let each piece of audio follow the one before, unless its timestamps leave for good. Times count samples."""

    def __init__(self, rate: int) -> None:
        self.least_gap = LEAST_GAP_S * rate
        self.patience = PATIENCE_S * rate
        self.counted = 0
        self.offset: int | None = None  # of the time from the count
        self.waiting: deque[tuple[int, int, Item]] = deque()  # count and offset by the timestamp

    def add(self, stamp: int, length: int, item: Item) -> Iterator[tuple[int, Item]]:
        """Take the next piece, and yield those whose time is settled."""
        self.waiting.append((self.counted, stamp - self.counted, item))
        self.counted += length
        while self.waiting and self.counted - self.waiting[0][0] > self.patience:
            yield self.settle()

    def flush(self) -> Iterator[tuple[int, Item]]:
        while self.waiting:
            yield self.settle()

    def settle(self) -> tuple[int, Item]:
        count, own, item = self.waiting[0]
        if self.offset is None:
            self.offset = own
        if abs(own - self.offset) >= self.least_gap:
            offsets = [offset for _, offset, _ in self.waiting]
            nearest = min(max(self.offset, min(offsets)), max(offsets))
            if abs(nearest - self.offset) >= self.least_gap:
                self.offset = nearest
        self.waiting.popleft()
        return count + self.offset, item
