"""Compute several images at once on a CPU, each in one thread: faster, and the same bits on any number of cores.

How torch rounds a sum depends on how many threads share it. One thread a call leaves nothing to share.
"""

import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future, ThreadPoolExecutor
from contextlib import contextmanager
from dataclasses import dataclass
from functools import partial
from importlib import import_module

from image_core.device.processor import default_threads
from image_core.device.tf32 import without_tf32


@dataclass(frozen=True)
class WorkerLayout:
    """Hold how many calls run at once, and how many threads each has, which decides how it rounds."""

    workers: int
    threads: int


def layout_for(cores: int, fitting: int, threads: int | None = None) -> WorkerLayout:
    """Return one worker a core with one thread, or as many as memory holds.

    fitting: how many that are. threads: of each, where a job began so. Where memory leaves half of the cores idle,
    fewer workers share all of them: only then does the number of cores decide how sums are rounded.
    """
    workers = max(1, min(cores, fitting))
    each = threads or (1 if 2 * workers > cores else cores // workers)
    return WorkerLayout(max(1, min(workers, cores // each)), each)


class _TorchThreads:
    """Set torch's process-wide thread count, where torch is imported; the last user to leave restores it."""

    def __init__(self) -> None:
        self.lock, self.users, self.before = threading.Lock(), 0, 0

    def cores(self) -> int:
        """Return the thread count as it is while nobody sets it."""
        with self.lock:
            return self.before or (_torch().get_num_threads() if "torch" in sys.modules else default_threads())

    def set(self, threads: int) -> None:
        with self.lock:
            if self.users and "torch" in sys.modules:
                self.before = self.before or _torch().get_num_threads()
                _torch().set_num_threads(threads)

    def enter(self, threads: int) -> None:
        with self.lock:
            self.users += 1
        self.set(threads)

    def leave(self) -> None:
        with self.lock:
            self.users -= 1
            if self.before and not self.users:
                _torch().set_num_threads(self.before)
                self.before = 0


_torch = partial(import_module, "torch")  # waits where another thread is still importing it
THREADS = _TorchThreads()


class Workers:
    """Run calls beside each other on a CPU while `running`.

    Elsewhere, and on any other device, calls run one after another in the caller's thread: one image alone is ready
    sooner when all cores share it. count: how many calls run at once.
    """

    def __init__(self, device: object) -> None:
        self.device = str(device)
        self.is_cpu, self.count, self.threads = self.device == "cpu", 1, 1
        self._lock, self._users = threading.Lock(), 0
        self._pool: ThreadPoolExecutor | None = None

    @property
    def is_active(self) -> bool:
        return self._pool is not None

    @contextmanager
    def running(self, layout: WorkerLayout) -> Iterator[None]:
        """Give the cores of a CPU to the workers for a while. Of several at once, the first decides."""
        with self._lock:
            self._users += 1
            if self._users == 1:
                self.threads = layout.threads
                if self.is_cpu:
                    self.count = layout.workers
                    # set in each of them: a thread that was not told may take all cores for its first convolution
                    self._pool = ThreadPoolExecutor(layout.workers, "model", THREADS.set, (layout.threads,))
            THREADS.enter(self.threads)
        try:
            with without_tf32(self.device):
                yield
        finally:
            with self._lock:
                self._users -= 1
                pool = None if self._users else self._pool
                if not self._users:
                    self._pool, self.count = None, 1
            if pool is not None:
                pool.shutdown()
            THREADS.leave()

    def threads_of_call(self) -> int:
        """Return how many threads one call may use now."""
        return self.threads if self.is_active else THREADS.cores()

    def set_threads(self) -> None:
        """Let the calling thread, which is none of the workers, compute as they do while they are active."""
        if self.is_active:
            THREADS.set(self.threads)

    def submit[T](self, work: Callable[[], T]) -> Future[T]:
        """Let a worker do `work`; where there is none, it is done when this returns."""
        if self._pool is not None:
            return self._pool.submit(work)
        done: Future[T] = Future()
        try:
            done.set_result(work())
        except BaseException as error:  # raised by whoever asks for the result, as a worker's is
            done.set_exception(error)
        return done
