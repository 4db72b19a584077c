"""Show what a long command is doing, also while one call blocks for minutes."""

import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager

from cli.printing import has_terminal, printable, show_progress
from cli.units import clock

FIRST_DELAY_S = 2
TERMINAL_INTERVAL_S = 1
LOG_INTERVAL_S = 10


@contextmanager
def showing_activity(activity: str) -> Iterator[Callable[[str], None]]:
    """Print the activity and the elapsed time at intervals, and yield the function that changes the activity."""
    started = time.monotonic()
    done = threading.Event()

    def set_activity(text: str) -> None:
        nonlocal activity
        activity = text

    def show() -> None:
        delay_s = FIRST_DELAY_S
        while not done.wait(delay_s):
            show_progress(f"{printable(activity)} ({clock(time.monotonic() - started)})")
            delay_s = TERMINAL_INTERVAL_S if has_terminal() else LOG_INTERVAL_S

    thread = threading.Thread(target=show, name="activity", daemon=True)
    thread.start()
    try:
        yield set_activity
    finally:
        done.set()
        thread.join()
        clear_activity()


def clear_activity() -> None:
    """Erase the line on a terminal, before other output."""
    if has_terminal():
        show_progress("")
