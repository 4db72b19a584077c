"""Keep the computer from sleeping during a long job."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress

AFTER_S = 30.0
"""No system sleeps sooner, so a short job asks nothing of it."""


@contextmanager
def staying_awake() -> Iterator[None]:
    """Prevent sleep, but not the screen lock, until the context ends. Where the system refuses, nothing happens."""
    ended = threading.Event()

    def hold() -> None:
        if ended.wait(AFTER_S):
            return
        with suppress(Exception):  # whatever the desktop answers, the job goes on
            from wakepy import keep

            with keep.running(on_fail="pass"):
                ended.wait()

    thread = threading.Thread(target=hold, name="awake", daemon=True)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join(2)
