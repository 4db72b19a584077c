"""Keep an encoder from taking real-time priority, with which it starves every other process."""

import os
import sys
import threading
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path


@contextmanager
def keeping_priority() -> Iterator[None]:
    """Give this thread, and those that start inside, the scheduling policy that this thread has now.

    As root on Linux, SVT-AV1 puts the thread that opens it and all its own under SCHED_FIFO 99. It has no option
    against that.
    """
    if sys.platform != "linux":
        yield
        return
    policy, priority, others = os.sched_getscheduler(0), os.sched_getparam(0), threads() - {threading.get_native_id()}
    try:
        yield
    finally:
        for thread in threads() - others:
            with suppress(OSError):  # it has ended
                if os.sched_getscheduler(thread) == os.SCHED_FIFO:
                    os.sched_setscheduler(thread, policy, priority)


def threads() -> set[int]:
    """Return the ids of this process's threads on Linux."""
    return {int(path.name) for path in Path("/proc/self/task").glob("*")}
