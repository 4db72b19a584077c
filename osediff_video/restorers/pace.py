"""Choose how each frame of a live video is made, by the time that is left for it.

A frame is due as long after the one before it as their times say, yet not before it has come. It is written within a
given time of that, made in the best way that allows it: as asked, without the UNet where the model can do so, or
plainly resized. A way is left at once when a frame would be late, and taken up again after a second in which this
machine was quick enough for it. No frame is dropped, and none gets another time.
"""

import itertools
import threading
import time
from collections.abc import Callable, Generator
from contextlib import closing
from dataclasses import dataclass, field
from fractions import Fraction

from osediff_video.types import Frame

ASKED, FAST, RESIZED = 0, 1, 2
CALM_S = 1.0
"""How long a better way must have been possible before it is taken up."""

SPARE = 0.9
"""Share of the time of a frame that a way may take to be kept up."""

FORGETTING = 0.995
"""What a way was last seen to take loses by so much with each frame made in another: the machine may be free again."""

READER_BUSY_S = 0.01
"""A write that takes longer than this was waiting for the reader, not copying."""

Now = Callable[[], float]


@dataclass(frozen=True)
class InTime:
    """Report how a live video was kept up with.

    asked, fast, resized: frames made as asked, without the UNet, and only resized. changes: from one to another.
    latest_s: the longest time that a frame was written after it was due.
    """

    asked: int
    fast: int
    resized: int
    changes: int
    latest_s: float

    def __str__(self) -> str:
        made = [f"{self.asked} frames as asked"]
        made += [f"{self.fast} without the UNet"] if self.fast else []
        made += [f"{self.resized} only resized"] if self.resized else []
        return f"real time: {', '.join(made)}; {self.changes} changes, at most {self.latest_s:.2f} s late"


class Clock:
    """Tell when each frame of a live video is due, and how late it was."""

    def __init__(self, now: Now = time.monotonic) -> None:
        self.now, self.latest_s, self.behind_s = now, 0.0, 0.0
        self.held_s = 0.0  # by which the reader has put off all frames
        self._due: dict[int, float] = {}
        self._predicted: dict[int, float] = {}

    def arriving(self, frames: Generator[Frame, None, None], time_base: Fraction) -> Generator[Frame, None, None]:
        """Yield the frames, and note when each is due."""
        before: tuple[float, float] | None = None
        with closing(frames):
            for position in itertools.count():
                asked, frame = self.now() - self.held_s, next(frames, None)
                if frame is None:
                    return
                came, at = self.now() - self.held_s, float(frame.pts * time_base)
                due = came if before is None else before[0] + max(0.0, at - before[1])
                # who asked in time and waited had no frame to make; who asked too late is behind, however long it took
                due = max(due, came) if asked <= due else due
                self._due[position], before = due, (due, at)
                yield frame

    def due(self, position: int) -> float:
        return self._due[position] + self.held_s

    def waited(self, position: int, seconds: float) -> None:
        """Note how long the reader took to accept a frame. A player that starts late or pauses makes no frame late."""
        if seconds > READER_BUSY_S:
            self.held_s += min(seconds, max(0.0, self.now() - self.due(position)))

    def predicted(self, position: int) -> None:
        """Note that the model is done with a frame."""
        self._predicted[position] = self.now() - self.held_s

    def written(self, position: int) -> None:
        """Note that a frame has left."""
        now = self.now() - self.held_s
        self.latest_s = max(self.latest_s, now - self._due.pop(position))
        after = now - self._predicted.pop(position)
        self.behind_s = after if not position else 0.8 * self.behind_s + 0.2 * after


@dataclass
class Pace:
    """Choose the way in which each frame is made.

    latency_s: how long after it is due a frame may be written. workers: how many frames are made at once. costs:
    seconds that a worker takes for a frame, by the ways that there are.
    """

    latency_s: float
    workers: int
    costs: dict[int, float]
    interval_s: float
    way: int = ASKED
    made: dict[int, int] = field(default_factory=lambda: dict.fromkeys((ASKED, FAST, RESIZED), 0))
    changes: int = 0
    calm_since: float | None = None
    clock: Clock = field(default_factory=Clock)
    lock: threading.Lock = field(default_factory=threading.Lock)

    def __post_init__(self) -> None:
        self.way = min(way for way in self.costs if self.lasts(way))

    def choose(self, now: float, left_s: float, waiting: int) -> int:
        """Return the way for a frame. left_s: until its draft must be ready. waiting: frames that are being made."""
        with self.lock:
            way = min(way for way in self.costs if way >= self.way and self.fits(way, left_s, waiting))
            if way != self.way:
                self.calm_since = None
            else:
                better = [other for other in self.costs if other < way and self.lasts(other)]
                better = [other for other in better if self.fits(other, left_s, waiting)]
                self.calm_since = (self.calm_since or now) if better else None
                if self.calm_since is not None and now - self.calm_since >= CALM_S:
                    way, self.calm_since = min(better), None
            self.changes += bool(sum(self.made.values())) and way != self.way
            self.way = way
            self.made[way] += 1
            for other in self.costs:
                self.costs[other] *= FORGETTING if other < way else 1
        return way

    def report(self) -> InTime:
        return InTime(self.made[ASKED], self.made[FAST], self.made[RESIZED], self.changes, self.clock.latest_s)

    def fits(self, way: int, left_s: float, waiting: int) -> bool:
        """Tell whether a frame would be ready in time; a plain resize always is as good as any other."""
        return way == RESIZED or (waiting < self.room and self.costs[way] * self.turns(waiting) <= left_s)

    @property
    def room(self) -> int:
        """Return how many frames may be in the making; the upscaler lets nobody begin more."""
        return 2 * self.workers

    def lasts(self, way: int) -> bool:
        """Tell whether frames may go on to be made in this way."""
        return way == RESIZED or self.costs[way] / self.workers <= SPARE * self.interval_s

    def turns(self, waiting: int) -> float:
        """Return how many times the cost of one frame passes until the next is ready."""
        return 1 + max(0, waiting - self.workers + 1) / self.workers

    def missed(self, way: int) -> None:
        """Note that a frame that was begun in this way was resized in the end, and leave the way."""
        with self.lock:
            self.made[way] -= 1
            self.made[RESIZED] += 1
            self.changes += self.way != RESIZED
            self.way, self.calm_since = RESIZED, None

    def took(self, way: int, seconds: float, waiting: int) -> None:
        """Note how long a frame took from its beginning. waiting: what `choose` was told."""
        with self.lock:
            self.costs[way] = 0.8 * self.costs[way] + 0.2 * seconds / self.turns(waiting)
