"""Hold the model that rough estimates need, and what previews have measured."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import NamedTuple

from cli.web_ui.queue import Queue
from cli.web_ui.request import Request
from osediff_video import ModelCache

KEPT_S = 30.0
"""The model of the trials stays loaded so long for the plan of the next file."""


class Cost(NamedTuple):
    seconds: float
    bytes: int | None = None


class Estimates:
    """Choose the time and size that the list shows for a file. measured: by `Request.key`."""

    def __init__(self) -> None:
        self.models = ModelCache()
        self.lock = threading.Lock()
        self.timer = threading.Timer(KEPT_S, self.release)
        self.measured: dict[str, Cost] = {}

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

    def choose(self, request: Request, rough: Cost) -> Cost:
        """Return what a preview has measured for a request, or else the rough estimate."""
        measured = self.measured.get(request.key, rough)
        return Cost(measured.seconds, measured.bytes or rough.bytes)
