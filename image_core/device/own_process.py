"""Make settings of the whole process, which a command may and a function of a library must not."""

import ctypes
import gc
import os
import sys
from collections.abc import Iterator
from contextlib import contextmanager, suppress

from image_core.reporting.activity import doing

TRIM_THRESHOLD, MMAP_THRESHOLD, ARENA_MAX = -1, -3, -8
"""What glibc's `mallopt` calls these settings."""

KEPT, FROM_HEAP = 256 << 20, 32 << 20
"""Bytes: what is kept at most, and the largest pieces of it; more is not accepted."""


@contextmanager
def setting_up() -> Iterator[None]:
    """Make all of them, around large imports."""
    keep_memory()
    take_long_turns()
    with doing("starting"), uncollected():
        yield


def configure_libraries() -> None:
    """Apply our global settings of other libraries. Call it when a process starts, before torch is imported."""
    from PIL import Image

    os.environ.setdefault("THP_MEM_ALLOC_ENABLE", "1")  # torch asks Linux for huge pages, which is a tenth faster
    Image.MAX_IMAGE_PIXELS = None  # we compare an image's size with the free memory instead


def keep_memory() -> None:
    """Let the C library keep what a frame gives back for the next one, where it is glibc.

    Else the system hands out cleared pages for every frame anew, which takes a twentieth of a run.
    """
    try:
        adjust = ctypes.CDLL(None).mallopt
    except AttributeError, OSError, TypeError:  # another library; Windows has none of this name
        return
    adjust(MMAP_THRESHOLD, FROM_HEAP)
    adjust(TRIM_THRESHOLD, KEPT)
    adjust(ARENA_MAX, 1)  # the heap of any other thread goes back whenever it is empty, and its holes serve no other


def take_long_turns() -> None:
    """Let a thread that wakes wait for its turn on Linux, rather than drive the model's numbers out of a core's cache.

    This holds for the threads that begin from now on. A policy that the user has chosen stays.
    """
    if sys.platform == "linux":
        with suppress(OSError):
            if os.sched_getscheduler(0) == os.SCHED_OTHER:
                os.sched_setscheduler(0, os.SCHED_BATCH, os.sched_param(0))


@contextmanager
def uncollected() -> Iterator[None]:
    """Let Python not look for garbage for a while: of all that imports make, next to nothing is."""
    gc.disable()
    try:
        yield
    finally:
        gc.freeze()  # and back: so it all counts as old, without having been looked at
        gc.unfreeze()
        gc.enable()
