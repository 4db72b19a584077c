"""Let long work say what it is doing, to whoever listens further up the call stack."""

import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar


class Activity:
    """Hold a few lower-case words on what is going on; empty where other progress is shown.

    Any thread may set them. The listener is only called in its own thread, which polls while it waits for others.
    """

    def __init__(self, listener: Callable[[str], None]) -> None:
        self.listener = listener
        self.text = ""
        self.thread = threading.get_ident()
        self.lock = threading.RLock()

    @property
    def is_own_thread(self) -> bool:
        return threading.get_ident() == self.thread

    def set(self, text: str) -> None:
        with self.lock:  # a listener pauses the work by waiting
            self.text = text
        self.poll()

    def poll(self) -> None:
        """Call the listener if this is its thread. Raises what the listener raises."""
        if not self.is_own_thread:
            return
        token = ACTIVITY.set(None)  # a listener may call the library itself
        try:
            with self.lock:
                self.listener(self.text)
        finally:
            ACTIVITY.reset(token)


ACTIVITY: ContextVar[Activity | None] = ContextVar("activity", default=None)


def get_activity() -> Activity:
    """Return the activity that is listened to, or else one without an effect."""
    return ACTIVITY.get() or Activity(lambda _: None)


def announce(text: str) -> None:
    """Change the activity, within a block of `doing`."""
    get_activity().set(text)


@contextmanager
def listening(listener: Callable[[str], None]) -> Iterator[None]:
    """Send the activities of a block to a listener, in place of any outer one."""
    token = ACTIVITY.set(Activity(listener))
    try:
        yield
    finally:
        ACTIVITY.reset(token)


@contextmanager
def doing(text: str) -> Iterator[None]:
    """Name the activity of a block."""
    activity = get_activity()
    if not activity.is_own_thread:  # it would restore an activity that has ended meanwhile
        yield
        return
    outer = activity.text
    try:
        activity.set(text)
        yield
    except BaseException:
        activity.set("")  # the listener may have stopped the work, and should hear of no more
        raise
    activity.set(outer)
