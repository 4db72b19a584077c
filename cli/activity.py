"""Show what a long command is doing, also while one call blocks for minutes."""

import sys
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from cli.printing import has_terminal, printable, show_progress
from cli.units import clock
from image_core.reporting.activity import listening

FIRST_DELAY_S = 2
TERMINAL_INTERVAL_S = 0.5
LOG_INTERVAL_S = 10
TICK_S = 0.1
INTERRUPTED = threading.Event()


def obey_interrupt() -> None:
    """Raise an interrupt again, unless it is on its way up. Python drops one that is raised in a finalizer."""
    if INTERRUPTED.is_set() and sys.exception() is None:
        raise KeyboardInterrupt


class ActivityLine:
    """Print the activity with the time since there was none. delay_s: a shorter wait prints nothing."""

    def __init__(self, delay_s: float) -> None:
        self.delay_s = delay_s
        self.lock = threading.Lock()
        self.activity = ""
        self.started = 0.0
        self.due = 0.0
        self.is_shown = False

    def set_activity(self, activity: str) -> None:
        if activity:
            obey_interrupt()
        with self.lock:
            if not self.activity:
                self.started = time.monotonic()
                self.due = self.started + self.delay_s
            self.activity = activity
            if self.is_shown and not activity:
                self.is_shown = False
                clear_activity()

    def show_until(self, done: threading.Event) -> None:
        while not done.wait(TICK_S):
            with self.lock:
                now = time.monotonic()
                if self.activity and now >= self.due:
                    show_progress(f"{printable(self.activity)} ({clock(now - self.started)})")
                    self.is_shown = True
                    self.due = now + get_interval_s()


def get_interval_s() -> float:
    return TERMINAL_INTERVAL_S if has_terminal() else LOG_INTERVAL_S


@contextmanager
def showing_activity(activity: str, delay_s: float | None = None) -> Iterator[Callable[[str], None]]:
    """Print the activity and the elapsed time at intervals, and yield the function that changes the activity."""
    line = ActivityLine(delay_s or FIRST_DELAY_S)
    line.set_activity(activity)
    done = threading.Event()
    thread = threading.Thread(target=line.show_until, args=(done,), name="activity", daemon=True)
    thread.start()
    try:
        yield line.set_activity
    finally:
        done.set()
        thread.join()
        line.set_activity("")


@contextmanager
def showing_waits() -> Iterator[None]:
    """Print what the library announces, where it takes long."""
    with showing_activity("", get_interval_s()) as set_activity, listening(set_activity):
        yield


def clear_activity() -> None:
    """Erase the line on a terminal, before other output."""
    if has_terminal():
        show_progress("")
