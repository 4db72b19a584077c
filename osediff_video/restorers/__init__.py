"""Turn low-resolution frames into high-resolution ones: one implementation of `Restorer` for each kind of model."""

from collections.abc import Iterator
from typing import Protocol

from osediff_video.restorers.pace import Pace
from osediff_video.types import Frame


class Restorer(Protocol):
    """Upscale the frames of one video, in order.

    The output for a segment may depend on `context_frames` before it and `lookahead_frames` after it, and on nothing
    else. That is what makes a resumed or distributed job bit-identical to a single run.
    """

    @property
    def context_frames(self) -> int: ...

    @property
    def lookahead_frames(self) -> int: ...

    @property
    def pace(self) -> Pace | None:
        """Return the deadlines of live video, which the pipeline keeps informed; None where frames can wait."""
        ...

    def restore(self, frames: Iterator[Frame], first: int, start: int, end: int | None) -> Iterator[Frame]:
        """Yield one frame of the output size for each input frame from number `start` to before `end`.

        frames: from number `first` on, with scene changes marked. start, end: boundaries of segments; the frames
        before and after them are context.
        """
        ...
