"""Define a stage: one step of the chain that a video passes through."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, nullcontext
from dataclasses import dataclass, fields, is_dataclass
from fractions import Fraction
from numbers import Rational
from pathlib import Path
from typing import Any

from image_core.errors import StageError
from osediff_video.types import Frame


@dataclass(frozen=True)
class Format:
    """Describe the frames between two stages.

    height, width: in pixels. Another size keeps the display aspect ratio.
    bit_depth: the bits per sample that the output file should hold. Frames have more precision between stages.
    frame_rate: frames per second; a stage may raise it.
    time_base: seconds per unit of `pts` and `duration`; a stage may divide it by a whole number.
    is_retimed: a stage has put the frames on new times, so that a source frame may have several frames or none.
    """

    height: int
    width: int
    bit_depth: int
    frame_rate: Fraction
    time_base: Fraction
    is_retimed: bool = False

    @property
    def size(self) -> tuple[int, int]:
        """Return height and width."""
        return self.height, self.width


class Dropped:
    """Mark, in `Frame.side`, a frame that is only context or lookahead: the runner drops the stage's result."""


class Stage:
    """Filter the frames of a video. A subclass implements `run`, and overrides what differs from the defaults.

    The runner calls `run` anew at every scene change, and `context` frames before every segment. A stage that keeps
    its state in local variables of `run` thus gives the same bits in a whole, a resumed and a distributed job.
    Two calls of `run` may be in progress at once, in one thread.

    context: earlier source frames that it needs; default 0. After a restart, their results are computed and dropped.
    lookahead: later source frames that it reads before it yields a frame; default 0.
    files: its weights. A job resumes only with the same contents.
    uses_flow: True sets `Frame.flow`.
    uses_device: False promises that it does not compute on the model's GPU.
        On an Apple GPU all other stages, and those between them, share one thread.
    is_asynchronous: True promises that it only queues work on a CUDA GPU. Consecutive such stages share one thread.
    own_thread: False lets a cheap stage share the thread of the previous one.
    restarts: False calls `run` once. It must then ignore what lies before its context or before a scene change.
    frame_bytes: the memory that it adds to a frame, beyond the picture. This limits the queues after it.
    queued_frames: how many may wait before it and after it, memory permitting; default 1.
    """

    context = lookahead = frame_bytes = 0
    queued_frames = 1
    files: Sequence[Path] = ()
    uses_flow = False
    is_asynchronous = False
    uses_device = own_thread = restarts = True

    @property
    def name(self) -> str:
        """Return what messages and the job's record call it."""
        return type(self).__name__

    @property
    def options(self) -> Mapping[str, Any]:
        """Return the settings that decide its result: a dataclass's fields. A job resumes only with the same."""
        return {field.name: getattr(self, field.name) for field in fields(self)} if is_dataclass(self) else {}

    def output(self, source: Format) -> Format:
        """Return the format that it puts out for an input format. Raises ValueError for one that it cannot take."""
        return source

    def running(self) -> AbstractContextManager[object]:
        """Return a context that lasts as long as frames flow, for workers or open files."""
        return nullcontext()

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        """Yield a changed copy of each frame, in order. One that raises the frame rate yields several copies."""
        raise NotImplementedError


def describe_place(frame: Frame, source: Format) -> str:
    """Return where a frame is in its video, for messages."""
    return f"frame {frame.index + 1}, at {float(frame.pts * source.time_base):.3f} s"


def checked_stages(stages: Sequence[Stage]) -> tuple[Stage, ...]:
    """Return the argument `stages` of a public function. Raises TypeError."""
    if not isinstance(stages, Sequence) or not all(isinstance(stage, Stage) for stage in stages):
        raise TypeError(f"stages: expected a list of Stage instances, got {stages!r:.80}")
    return tuple(stages)


def compute_output_format(stages: Iterable[Stage], source: Format) -> Format:
    """Return the format that a chain puts out. Raises StageError for a chain that cannot work."""
    for stage in stages:
        try:
            source = checked_output(stage, source)
        except Exception as error:
            raise StageError(f"the stage {stage.name} cannot be used: {' '.join(str(error).split())}") from error
    return source


def checked_output(stage: Stage, source: Format) -> Format:
    if type(stage).run is Stage.run:
        raise ValueError("it has no method run()")
    if not all(isinstance(count, int) and count >= 0 for count in (stage.context, stage.lookahead)):
        raise ValueError(f"context and lookahead must be 0 or more frames, got {stage.context} and {stage.lookahead}")
    if missing := [file for file in stage.files if not Path(file).is_file()]:
        raise ValueError(f"{missing[0]}: no such file")
    output = stage.output(source)
    if not isinstance(output, Format):
        raise ValueError(f"output() returned a {type(output).__name__}; expected a Format")
    if not all(isinstance(side, int) and side > 0 for side in output.size):
        raise ValueError(f"its size must be in whole pixels, got {output.width} x {output.height}")
    if output.bit_depth not in range(source.bit_depth, 17):
        raise ValueError(f"its bit depth must be from {source.bit_depth} to 16, got {output.bit_depth}")
    if not isinstance(output.frame_rate, Rational) or output.frame_rate < source.frame_rate:
        raise ValueError(f"its frame rate must be a Fraction of at least {source.frame_rate}, got {output.frame_rate}")
    if not isinstance(output.time_base, Rational) or (source.time_base / output.time_base) % 1:
        raise ValueError(f"its time base must be {source.time_base} divided by a whole number, got {output.time_base}")
    return output
