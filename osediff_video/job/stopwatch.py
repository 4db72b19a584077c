"""Measure the time that a job works, without its pauses."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

TICK_S = 0.2
SHORTEST_PAUSE_S = 1.0


class Stopwatch:
    """Count seconds as a context, except while the process is stopped or the computer sleeps.

    Neither is announced to a process. A thread reads the clock at short intervals, so that they show as gaps.
    """

    def __init__(
        self, clock: Callable[[], float] = time.monotonic, cpu_clock: Callable[[], float] = time.process_time
    ) -> None:
        self.clock = clock
        self.cpu_clock = cpu_clock
        self.lock = threading.Lock()
        self.ended = threading.Event()
        self.thread = threading.Thread(target=self._tick, name="stopwatch", daemon=True)
        self.elapsed_s = 0.0
        self.last_s = clock()
        self.last_cpu_s = cpu_clock()

    def __enter__(self) -> Stopwatch:
        self.thread.start()
        return self

    def __exit__(self, *_: object) -> None:
        self.ended.set()
        self.thread.join()

    def read(self) -> float:
        """Return the seconds so far."""
        with self.lock:
            now_s = self.clock()
            cpu_s = self.cpu_clock()
            step_s = now_s - self.last_s
            if step_s > SHORTEST_PAUSE_S:  # a long call that holds the GIL leaves a gap too, but uses the CPU
                step_s = min(step_s, cpu_s - self.last_cpu_s)
            self.elapsed_s += step_s
            self.last_s = now_s
            self.last_cpu_s = cpu_s
            return self.elapsed_s

    @contextmanager
    def may_pause(self) -> Iterator[None]:
        """Leave out a block if it takes long: a caller pauses a job by waiting in its `progress`."""
        before_s = self.read()
        yield
        if self.read() - before_s > SHORTEST_PAUSE_S:
            with self.lock:
                self.elapsed_s = before_s

    def _tick(self) -> None:
        while not self.ended.wait(TICK_S):
            self.read()
