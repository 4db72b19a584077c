"""Choose the mode in which each frame of a live video is made, by the time left until its deadline.

A frame is due at its timestamp, but not before it has arrived, and must be written within the latency after that. The
modes are the full model, the model without its UNet, and a resize. A faster mode is taken at once when a frame would be
late, a better one after a second in which it would have kept up. No frame is dropped or retimed.
"""

import itertools
import threading
import time
from collections.abc import Callable, Generator
from contextlib import closing
from dataclasses import dataclass, field
from fractions import Fraction

from osediff_video.types import Frame

FULL, FAST, RESIZED = 0, 1, 2
RECOVERY_S = 1.0
"""How long a better mode must have been possible before it is used again."""

MAX_LOAD = 0.9
"""Share of the frame interval that a mode may take."""

COST_DECAY = 0.995
"""Factor, per frame, on the measured cost of the better modes while unused: the machine may be free again."""

READER_BUSY_S = 0.01
"""A write that takes longer than this was waiting for the reader, not copying."""

Now = Callable[[], float]


@dataclass(frozen=True)
class InTime:
    """Report how the frames of a live video were made.

    asked, fast, resized: frames made by the full model, without the UNet, and only resized. changes: of mode.
    latest_s: the longest time that a frame was written after it was due.
    """

    asked: int
    fast: int
    resized: int
    changes: int
    latest_s: float

    def __str__(self) -> str:
        made = [f"{self.asked} frames at full quality"]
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

    def arriving(self, frames: Generator[Frame], time_base: Fraction) -> Generator[Frame]:
        """Yield the frames, and note when each is due."""
        before: tuple[float, float] | None = None
        with closing(frames):
            for position in itertools.count():
                asked, frame = self.now() - self.held_s, next(frames, None)
                if frame is None:
                    return
                came, at = self.now() - self.held_s, float(frame.pts * time_base)
                due = came if before is None else before[0] + max(0.0, at - before[1])
                # a source that is late moves the deadline; a reader that asks late does not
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
    """Choose the mode in which each frame is made.

    latency_s: how long after it is due a frame may be written. workers: how many frames are made at once. costs:
    seconds that a worker takes for a frame, by mode.
    """

    latency_s: float
    workers: int
    costs: dict[int, float]
    interval_s: float
    mode: int = FULL
    made: dict[int, int] = field(default_factory=lambda: dict.fromkeys((FULL, FAST, RESIZED), 0))
    changes: int = 0
    recovering_since: float | None = None
    clock: Clock = field(default_factory=Clock)
    lock: threading.Lock = field(default_factory=threading.Lock)

    def __post_init__(self) -> None:
        self.mode = min(mode for mode in self.costs if self.keeps_up(mode))

    def time_left(self, position: int) -> float:
        """Return the seconds until the model must be done with a frame."""
        return self.clock.due(position) + self.latency_s - self.clock.behind_s - self.clock.now()

    def choose(self, now: float, left_s: float, waiting: int) -> int:
        """Return the mode for a frame. left_s: see `time_left`. waiting: frames that are being made."""
        with self.lock:
            mode = min(mode for mode in self.costs if mode >= self.mode and self.fits(mode, left_s, waiting))
            if mode != self.mode:
                self.recovering_since = None
            else:
                better = [other for other in self.costs if other < mode and self.keeps_up(other)]
                better = [other for other in better if self.fits(other, left_s, waiting)]
                self.recovering_since = (self.recovering_since or now) if better else None
                if self.recovering_since is not None and now - self.recovering_since >= RECOVERY_S:
                    mode, self.recovering_since = min(better), None
            self.changes += bool(sum(self.made.values())) and mode != self.mode
            self.mode = mode
            self.made[mode] += 1
            for other in self.costs:
                self.costs[other] *= COST_DECAY if other < mode else 1
        return mode

    def report(self) -> InTime:
        return InTime(self.made[FULL], self.made[FAST], self.made[RESIZED], self.changes, self.clock.latest_s)

    def fits(self, mode: int, left_s: float, waiting: int) -> bool:
        """Tell whether a frame would be ready in time; a plain resize always is as good as any other."""
        return mode == RESIZED or (waiting < self.queue_size and self.costs[mode] * self.turns(waiting) <= left_s)

    @property
    def queue_size(self) -> int:
        """Return how many frames may be running or queued; `Upscaler.submit` blocks beyond that."""
        return 2 * self.workers

    def keeps_up(self, mode: int) -> bool:
        """Tell whether a mode is fast enough for the frame rate."""
        return mode == RESIZED or self.costs[mode] / self.workers <= MAX_LOAD * self.interval_s

    def turns(self, waiting: int) -> float:
        """Return how many times the cost of one frame passes until the next is ready."""
        return 1 + max(0, waiting - self.workers + 1) / self.workers

    def missed(self, mode: int) -> None:
        """Note that a frame started in this mode missed its deadline, and fall back to resizing."""
        with self.lock:
            self.made[mode] -= 1
            self.made[RESIZED] += 1
            self.changes += self.mode != RESIZED
            self.mode, self.recovering_since = RESIZED, None

    def record_latency(self, mode: int, seconds: float, waiting: int) -> None:
        """Note how long a frame took from its beginning. waiting: what `choose` was told."""
        with self.lock:
            self.costs[mode] = 0.8 * self.costs[mode] + 0.2 * seconds / self.turns(waiting)
