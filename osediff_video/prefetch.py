"""Prefetch from iterators in background threads, with bounded queues."""

import queue
import threading
from collections import deque
from collections.abc import Callable, Generator, Iterable, Iterator
from concurrent.futures import CancelledError, Executor, Future, ThreadPoolExecutor
from contextlib import closing, suppress
from contextvars import ContextVar, copy_context
from itertools import islice
from typing import Any, Self

from image_core.errors import MediaError
from image_core.reporting.activity import ACTIVITY, get_activity

QUEUE_BYTES = 256 << 20
"""What may wait in one queue: a frame may have a thousand pixels or millions."""

WATCH_INTERVAL_S = 1.0

_STOPS: ContextVar[tuple[threading.Event, ...]] = ContextVar("stops", default=())
"""One event for each reader that waits for this thread, directly or through other threads."""

_IN_STEP = ContextVar("in_step", default=False)


class StageHangsError(MediaError):
    """Report that a stage shows no sign of life; its thread is left behind."""


class _End:
    """Mark the end of a queue; carries what the stage raised, if anything."""

    def __init__(self, error: BaseException | None) -> None:
        self.error = error


def run_in_step[T](items: Generator[T]) -> Generator[T]:
    """Yield `items`, during which the functions below compute nothing in advance, and start no thread."""
    context = copy_context()
    context.run(_IN_STEP.set, True)
    try:
        while not isinstance(item := context.run(next, items, _End(None)), _End):
            yield item
    finally:
        context.run(items.close)


def is_in_step() -> bool:
    """Return whether the caller must not read more frames than it needs for its next result."""
    return _IN_STEP.get()


def prefetch[T](
    items: Iterable[T], depth: int, watch: Callable[[], None] = lambda: None, patience_s: float | None = None
) -> Generator[T]:
    """Yield `items` in order while a thread computes up to `depth` of them in advance.

    An exception of the stage is raised here, after the items before it. When the reader stops early, the thread ends
    at its next item and the stage's `finally` blocks run before this generator is closed. watch: called every second
    while the reader waits; it may raise StageHangsError. The thread's activity is reported as often.
    patience_s: how long closing waits for the thread, which is then left behind; None sets no limit.
    """
    if is_in_step():
        yield from items
        return
    with closing(Prefetcher(items, depth, watch, patience_s)) as prefetcher:
        yield from prefetcher


class Prefetcher[T]:
    """Implement `prefetch`. Unlike a generator, it goes on for another reader after one was cancelled."""

    def __init__(
        self, items: Iterable[T], depth: int, watch: Callable[[], None] = lambda: None, patience_s: float | None = None
    ) -> None:
        self.watch = watch
        self.patience_s = patience_s
        self.ready: queue.Queue[T | _End] = queue.Queue(depth)
        self.end: _End | None = None
        self.stopped = threading.Event()
        stops = (*_STOPS.get(), self.stopped)
        self.thread = threading.Thread(target=self.work, args=(items, stops, ACTIVITY.get()), daemon=True)
        self.thread.start()

    def work(self, items: Iterable[T], stops: tuple[threading.Event, ...], activity: Any) -> None:
        _STOPS.set(stops)
        ACTIVITY.set(activity)
        iterator = iter(items)
        error = None
        try:
            for item in iterator:
                self.put(item)
                if self.stopped.is_set():
                    break
        except BaseException as caught:  # handed to the reader, who raises it
            error = caught
        finally:
            if hasattr(iterator, "close"):
                iterator.close()
            self.put(_End(error))

    def put(self, item: T | _End) -> None:
        while not self.stopped.is_set():
            with suppress(queue.Full):
                self.ready.put(item, timeout=0.1)
                return

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        try:
            item = self.end or _next(self.ready, self.watch)
        except StageHangsError:
            self.patience_s = 0
            raise
        if not isinstance(item, _End):
            return item
        self.end = item
        if isinstance(item.error, StageHangsError):
            self.patience_s = 0
        raise item.error or StopIteration

    def close(self) -> None:
        if self.stopped.is_set():
            return
        self.stopped.set()
        with suppress(queue.Empty):
            self.ready.get_nowait()  # wakes a thread that waits for room
        self.thread.join(self.patience_s)


def raise_if_stopped() -> None:
    """Raise CancelledError in a thread of `prefetch` whose items are no longer wanted. For items that take long."""
    if any(stopped.is_set() for stopped in _STOPS.get()):
        raise CancelledError


def parallel_map[S, T](items: Iterable[S], work: Callable[[S], T], count: int) -> Generator[T]:
    """Yield `work` of every item, in order, while `count` threads do it for those that follow.

    With 1 no thread is started. An exception of an item or its work is raised here, after those before it.
    """
    if count == 1:
        yield from map(work, items)
    else:
        yield from map_ahead(items, work, count)


def map_ahead[S, T](items: Iterable[S], work: Callable[[S], T], count: int = 1) -> Generator[T]:
    """Yield `work` of every item, in order. `count` threads do it while the reader's own thread gets the next items."""
    if is_in_step():
        yield from map(work, items)
        return
    pool = ThreadPoolExecutor(count)
    try:
        for future, _ in look_ahead(submit_items(items, work, pool), count):
            yield future.result()
    finally:
        pool.shutdown(cancel_futures=True)


def submit_items[S, T](items: Iterable[S], work: Callable[[S], T], pool: Executor) -> Iterator[Future[T]]:
    """Yield a future for every item; an exception of the iterator becomes the last future."""
    try:
        for item in items:
            yield pool.submit(work, item)
    except Exception as error:
        failed: Future[T] = Future()
        failed.set_exception(error)
        yield failed


def look_ahead[T](items: Iterator[T], count: int) -> Iterator[tuple[T, list[T]]]:
    """Yield each item with up to `count` of those after it."""
    window = deque(islice(items, count))
    for item in items:
        window.append(item)
        yield window.popleft(), list(window)
    while window:
        yield window.popleft(), list(window)


def _next[T](ready: queue.Queue[T], watch: Callable[[], None]) -> T:
    while True:
        try:
            return ready.get(timeout=WATCH_INTERVAL_S)
        except queue.Empty:
            raise_if_stopped()
            watch()
            get_activity().poll()
