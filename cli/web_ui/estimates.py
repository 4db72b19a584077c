"""Lend the plans a model of their own, whose trials estimate the time."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager

from cli.web_ui.queue import Queue
from osediff_video import ModelCache

KEPT_S = 30.0
"""The model stays loaded so long for the plan of the next file. What was measured on it stays for good."""


class Estimates:
    def __init__(self) -> None:
        self.models = ModelCache()
        self.lock = threading.Lock()
        self.timer = threading.Timer(KEPT_S, self.release)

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
