"""Keep a GPU busy: while it computes one batch, one thread prepares the next and another finishes the last.

The device is used only by the stage's own thread, which an Apple GPU requires.
"""

from collections.abc import Iterator

from image_core.device.free_memory import free_ram
from image_core.upscalers.interface import Size
from osediff_video.stage import Format
from osediff_video.types import Frame

OVERLAP_BYTES = 3 * 12
"""Of each pixel of a batch: an input that is prepared, and an input and a result that are being finished."""

LARGEST_SCALE = 4
"""A network of a fixed scale writes so many times the source's sides, whatever the output's size."""

SHARE_OF_RAM = 0.25

Marked = list[tuple[Frame, bool]]
"""Frames, each with whether the model has to run for it."""


def has_room_to_overlap(source: Format, size: Size, batch: int) -> bool:
    pixels = max(size[0] * size[1], LARGEST_SCALE**2 * source.height * source.width)
    return batch * pixels * OVERLAP_BYTES <= SHARE_OF_RAM * free_ram()


def join_idle_batches(batches: Iterator[Marked], most_frames: int) -> Iterator[Marked]:
    """Join batches in which the model has nothing to do to the next one, or a look ahead would find no work."""
    joined: Marked = []
    for batch in batches:
        joined += batch
        if len(joined) > most_frames or any(is_new for _, is_new in batch):
            yield joined
            joined = []
    if joined:
        yield joined
