"""Let Ctrl-C and SIGTERM end a run after its current step, with a checkpoint."""

import signal
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from types import FrameType

GRACE_S = 2.0
"""A launcher forwards the terminal's signal, so it may come twice. A later one means that the step takes too long."""


class TrainingInterrupted(KeyboardInterrupt):
    """Report that a run has stopped at a signal, and has saved its checkpoint."""


@contextmanager
def deferring_signals() -> Iterator[Callable[[], bool]]:
    """Yield a function that tells whether a signal has come. A second one raises KeyboardInterrupt at once."""
    times: list[float] = []

    def note(number: int, frame: FrameType | None) -> None:  # noqa: ARG001 - the signature of a handler
        times.append(time.monotonic())
        if times[-1] - times[0] > GRACE_S:
            raise KeyboardInterrupt

    numbers = (signal.SIGINT, signal.SIGTERM) if threading.current_thread() is threading.main_thread() else ()
    previous = {number: signal.getsignal(number) for number in numbers}
    previous = {number: handler for number, handler in previous.items() if handler not in (signal.SIG_IGN, None)}
    for number in previous:
        signal.signal(number, note)
    try:
        yield lambda: bool(times)
    finally:
        for number, handler in previous.items():
            signal.signal(number, handler)
