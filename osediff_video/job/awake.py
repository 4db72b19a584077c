"""Keep the computer from sleeping during a long job."""

import os
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar

AFTER_S = 30.0
"""No system sleeps sooner, so a short job asks nothing of it."""

_IS_HELD = ContextVar("is_held", default=False)


@contextmanager
def staying_awake(report: Callable[[str], None] = lambda _: None) -> Iterator[None]:
    """Prevent sleep, but not the screen lock, until the context ends. report: told if a desktop refuses.

    A batch holds one context around those of its files, each of which may be too short to count.
    """
    if _IS_HELD.get():
        yield
        return
    ended = threading.Event()

    def hold() -> None:
        if ended.wait(AFTER_S) or hold_with_wakepy(ended) or not has_desktop():
            return
        report("note: this computer cannot be kept awake; turn off automatic sleep in its power settings")

    thread = threading.Thread(target=hold, name="awake", daemon=True)
    thread.start()
    token = _IS_HELD.set(True)
    try:
        yield
    finally:
        _IS_HELD.reset(token)
        ended.set()
        thread.join(2)


def hold_with_wakepy(ended: threading.Event) -> bool:
    """Prevent sleep until `ended` is set; return False at once if the system refuses."""
    with suppress(Exception):  # whatever the desktop answers, the job goes on
        from wakepy import keep

        with keep.running(on_fail="error"):
            ended.wait()
    return ended.is_set()


def has_desktop() -> bool:
    """Return False on a Linux server or in a container, which do not sleep."""
    return sys.platform != "linux" or bool(os.environ.get("DISPLAY") or os.environ.get("WAYLAND_DISPLAY"))
