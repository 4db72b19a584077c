"""Keep one estimate of each file's time and size: that of its plan, corrected by the previews and jobs since."""

import threading
from collections import defaultdict, deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from cli.web_ui.queue import Queue
from cli.web_ui.request import Request
from cli.web_ui.work import Outcome, Work
from osediff_video import ModelCache, Progress

KEPT_S = 30.0
"""The model of the trials stays loaded so long for the plan of the next file."""

LATEST = 5
"""So many measurements of a model correct the plans of other files."""

DAMPING_S = 5.0
"""A job that is much shorter is mostly start-up, and says little about others."""


class Cost(NamedTuple):
    seconds: float
    bytes: int | None = None


Group = tuple[str, bool]
"""A model, and whether the sources are images: the plans of such files err alike."""


class Estimates:
    """Hold plans and measurements by `Request.key`.

    revision: counts the corrections, so that a browser knows when to ask again. corrected: called after each.
    """

    def __init__(self) -> None:
        self.models = ModelCache()
        self.lock = threading.Lock()
        self.timer = threading.Timer(KEPT_S, self.release)
        self.planned: dict[str, tuple[Group, Cost]] = {}
        self.measured: dict[str, Cost] = {}
        self.latest: dict[Group, deque[str]] = defaultdict(lambda: deque(maxlen=LATEST))
        self.revision = 0
        self.corrected: Callable[[], None] = lambda: None

    @contextmanager
    def lend(self, queue: Queue) -> Iterator[ModelCache]:
        """Yield the model's cache while the queue waits, since a running job would slow a trial down."""
        with self.lock, queue.held():
            self.timer.cancel()
            try:
                yield self.models
            finally:
                self.timer = threading.Timer(KEPT_S, self.release)
                self.timer.daemon = True
                self.timer.start()

    def release(self) -> None:
        with self.lock:
            self.models.release()

    def add_plan(self, request: Request, cost: Cost) -> None:
        """Store what the trials predict for a request."""
        self.planned[request.key] = (request.model, request.is_image), cost

    def add_measurement(self, request: Request, cost: Cost) -> None:
        """Store what a request takes as a whole, as a preview or its job has shown."""
        key = request.key
        self.measured[key] = cost
        latest = self.latest[request.model, request.is_image]
        if key not in latest:
            latest.append(key)
        self.revision += 1
        self.corrected()

    def estimate(self, key: str) -> Cost | None:
        """Return the best estimate of a planned request; None for one that this program has not planned."""
        if key not in self.planned:
            return None
        group, planned = self.planned[key]
        if measured := self.measured.get(key):
            return Cost(measured.seconds, measured.bytes or planned.bytes)
        return Cost(planned.seconds * self._compute_factor(group), planned.bytes)

    def estimate_seconds(self, request: Request) -> float | None:
        cost = self.estimate(request.key)
        return cost.seconds if cost else None

    def wrap(self, work: Work) -> Work:
        """Return work that is measured: at each finished segment, so that a long job corrects the others early."""

        def measure(request: Request, progress: Callable[[Progress], None]) -> Outcome:
            last = Progress(0, None, 0.0)

            def report(now: Progress) -> None:
                nonlocal last
                if now.kept > last.kept and (seconds := extrapolate(now)):
                    self.add_measurement(request, Cost(seconds, now.estimated_bytes))
                last = now
                progress(now)

            outcome = work(request, report)
            if outcome.seconds:
                self.add_measurement(request, Cost(outcome.seconds))
            return outcome

        return measure

    def _compute_factor(self, group: Group) -> float:
        """Return how much longer than planned the latest files took. Long files count most."""
        keys = [key for key in list(self.latest[group]) if key in self.planned]
        planned_s = sum(self.planned[key][1].seconds for key in keys)
        measured_s = sum(self.measured[key].seconds for key in keys)
        return (measured_s + DAMPING_S) / (planned_s + DAMPING_S)


def extrapolate(progress: Progress) -> float | None:
    """Return the seconds of a whole job from its rate; None while that is not reliable."""
    if progress.is_starting or not (progress.total and progress.fps):
        return None
    return progress.startup_s + progress.total / progress.fps
