"""Define a stage: one step of the chain that a video passes through."""

from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path
from typing import Any

from osediff_video.types import Frame


@dataclass(frozen=True)
class Format:
    """Describe the frames between two stages.

    height, width: in pixels.
    bit_depth: the bits per sample that the output file should hold. Frames have more precision between stages.
    frame_rate: frames per second.
    time_base: seconds per unit of `pts` and `duration`.
    """

    height: int
    width: int
    bit_depth: int
    frame_rate: Fraction
    time_base: Fraction

    @property
    def size(self) -> tuple[int, int]:
        """Return height and width."""
        return self.height, self.width


class Stage:
    """Filter the frames of a video. A subclass implements `run`, and overrides what differs from the defaults.

    The runner calls `run` anew at every scene change, and `context` frames before every segment. A stage that keeps
    its state in local variables of `run` thus gives the same bits in a whole, a resumed and a distributed job.
    Two calls of `run` may be in progress at once, in one thread.
    """

    context: int = 0
    """Earlier source frames that it needs. After a restart, their results are computed and dropped."""
    lookahead: int = 0
    """Later source frames that it reads before it yields a frame."""
    options: Any = None
    """A dataclass or a dict of the settings that decide its result. A job resumes only with the same."""
    files: Sequence[Path] = ()
    """Its weights. A job resumes only with the same contents."""
    uses_flow: bool = False
    """Whether it reads `Frame.motion`."""
    uses_device: bool = True
    """Whether it may compute on the model's GPU. On an Apple GPU all such stages share one thread."""
    own_thread: bool = True
    """False lets a cheap stage share the thread of the previous one."""
    restarts: bool = True
    """False calls `run` once. The stage must then ignore all that lies before its context or before a scene change."""
    frame_bytes: int = 0
    """The memory that it adds to a frame, beyond the picture. This limits the queues behind it."""

    @property
    def name(self) -> str:
        """Return what messages and the job's record call it."""
        return type(self).__name__

    def output(self, source: Format) -> Format:
        """Return the format that it puts out for an input format. Raises ValueError for one that it cannot take."""
        return source

    def running(self) -> AbstractContextManager[object]:
        """Return a context that lasts as long as frames flow, for workers or open files."""
        return nullcontext()

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        """Yield a changed copy of each frame, in order. One that raises the frame rate yields several copies."""
        raise NotImplementedError
