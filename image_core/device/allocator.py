"""Let a process that is ours alone spend less time on its memory."""

import ctypes
import gc
from collections.abc import Iterator
from contextlib import contextmanager

TRIM_THRESHOLD, MMAP_THRESHOLD, ARENA_MAX = -1, -3, -8
"""What glibc's `mallopt` calls these settings."""

KEPT, FROM_HEAP = 256 << 20, 32 << 20
"""Bytes: what is kept at most, and the largest pieces of it; more is not accepted."""


def keep_memory() -> None:
    """Let the C library keep what a frame gives back for the next one, where it is glibc.

    Else the system hands out cleared pages for every frame anew, which takes a twentieth of a run.
    """
    try:
        adjust = ctypes.CDLL(None).mallopt
    except (AttributeError, OSError, TypeError):  # another library; Windows has none of this name
        return
    adjust(MMAP_THRESHOLD, FROM_HEAP)
    adjust(TRIM_THRESHOLD, KEPT)
    adjust(ARENA_MAX, 1)  # the heap of any other thread goes back whenever it is empty, and its holes serve no other


@contextmanager
def seldom_collected() -> Iterator[None]:
    """Let Python seldom look for garbage for a while: of all that the import of torch makes, next to nothing is."""
    before = gc.get_threshold()
    gc.set_threshold(max(before[0], 10_000))
    try:
        yield
    finally:
        gc.set_threshold(*before)
