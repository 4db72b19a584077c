"""Run one stage over a range of frames: restart it where a resumed job would, and check what it yields."""

import sys
import threading
from collections import deque
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction

import numpy as np

from image_core.arrays.placement import get_device, to_host
from image_core.device.memory import caused_by_gpu_shortage
from image_core.errors import OseDiffError, StageError
from image_core.images import ImageArray, with_depth
from osediff_video.stage import Dropped, Format, Stage, compute_output_format
from osediff_video.types import Frame
from osediff_video.types.frame import SpreadCaptions, reduce_depth

NEVER = sys.maxsize // 2
"""A frame number that no video reaches."""


@dataclass(frozen=True)
class Span:
    """Hold the numbers of the source frames that a stage yields, from `start` to before `end`.

    It covers whole segments, and `before` and `after` more frames: the context and lookahead of the later stages.
    start may be negative.
    """

    start: int
    end: int
    segment_frames: int
    before: int = 0
    after: int = 0

    def needed_by(self, stage: Stage) -> Span:
        """Return the span of the stage's input."""
        less, more = stage.context, stage.lookahead
        return Span(self.start - less, self.end + more, self.segment_frames, self.before + less, self.after + more)

    def is_boundary(self, index: int) -> bool:
        """Return whether the span of some segment starts with this frame, or ends before it."""
        return 0 in ((index + self.before) % self.segment_frames, (index - self.after) % self.segment_frames)


@dataclass(frozen=True)
class Link:
    """Hold a stage with what the runner knows of its place in the chain.

    output: its format. is_retimed: a source frame may have several frames by now. keeps_context: the context of the
    next segment is kept until that begins; else a second run warms up beside the first, and no frames are kept.
    keeps_side: a result gets the side data of its input, which a user's stage need not know of.
    """

    stage: Stage
    span: Span
    output: Format
    is_retimed: bool = False
    keeps_context: bool = False
    keeps_side: bool = False

    def error(self, problem: str) -> StageError:
        return StageError(f"the stage {self.stage.name} {problem}")


class Run:
    """Hold one call of `Stage.run`. It reads from frame `first` on; its results count from `start` to before `stop`.

    read: appends a frame to `waiting`, and returns whether there was one.
    """

    def __init__(self, link: Link, read: Callable[[], bool], first: int, start: int, stop: int) -> None:
        self.link, self.read, self.next_index, self.start, self.stop = link, read, first, start, stop
        self.waiting = deque[Frame]()
        self.results: Iterator[Frame] | None = None
        self.ahead: Frame | None = None
        self.pts: int | None = None

    def inputs(self) -> Iterator[Frame]:
        while (self.waiting or self.read()) and self.waiting[0].index < self.stop + self.link.stage.lookahead:
            yield self.waiting.popleft()

    def peek(self) -> Frame | None:
        """Return the stage's next result, without taking it."""
        self.results = self.results or iter(self.link.stage.run(self.inputs()))
        if self.ahead is None:
            self.ahead = next(self.results, None)
        if not isinstance(self.ahead, Frame | None):
            raise self.link.error(f"yielded a {type(self.ahead).__name__}; expected a Frame")
        return self.ahead

    def take(self) -> Iterator[Frame]:
        """Yield the frames that the stage makes of the next source frame: thousands, over a gap in the timestamps."""
        link, index, found = self.link, self.next_index, False
        is_retimed = link.is_retimed or link.output.is_retimed
        while (is_retimed or not found) and (frame := self.peek()) and frame.index <= index:
            if frame.index < index:
                raise link.error(f"yielded frame {frame.index + 1} again; expected a changed copy of each, in order")
            if frame.size != link.output.size:
                sizes = (f"{width} x {height}" for height, width in (frame.size, link.output.size))
                raise link.error("yielded a frame of {}; expected {}, as its output() states".format(*sizes))
            if is_retimed and self.pts is not None and frame.pts <= self.pts:
                raise link.error(f"yielded pts {frame.pts} after {self.pts}; expected rising timestamps")
            self.ahead, self.pts = None, frame.pts
            is_copy = found and not isinstance(frame.captions, SpreadCaptions)
            yield replace(frame, captions=b"") if is_copy else frame  # a copy would show them twice
            found = True
        if not (found or link.output.is_retimed):
            raise link.error(f"yielded nothing for frame {index + 1}; expected a changed copy of each, in order")
        self.next_index += 1

    def close(self) -> None:
        if isinstance(self.results, Generator):
            self.results.close()
        self.results = None  # which refers to this run, and would keep its frames until the next garbage collection


class Driver:
    """Feed the frames of `span.needed_by(stage)` to a stage, and yield those of `span`."""

    def __init__(self, link: Link, frames: Iterator[Frame]) -> None:
        self.link, self.stage, self.span, self.frames = link, link.stage, link.span, frames
        self.index = max(0, self.span.start - self.stage.context)
        self.newest, self.next_start = self.index - 1, self.span.start
        self.runs: list[Run] = []
        self.sides: dict[int, Mapping[type, object]] = {}
        self.reading = threading.Lock()  # a stage may read in a thread of its own
        self.upstream_error: Exception | None = None

    def results(self) -> Generator[Frame]:
        """Yield the stage's frames. Raises StageError, or the `OseDiffError` that a stage raises."""
        try:
            while self.index < self.span.end and self.has_frame():
                side = self.sides.pop(self.index, None)
                yield from (replace(one, side={**side, **one.side}) if side else one for one in self.step())
                self.index += 1
            if self.index < self.span.end and any(run.next_index == self.index and run.peek() for run in self.runs):
                raise self.link.error("yielded more frames than it was given")
        except OseDiffError, MemoryError:
            raise
        except Exception as error:
            if error is self.upstream_error:
                raise
            reason = " ".join(str(error).split())
            raise self.link.error(f"failed at frame {self.newest + 1} ({type(error).__name__}: {reason})") from error
        finally:
            while self.runs:
                self.runs.pop().close()
            if isinstance(self.frames, Generator):
                self.frames.close()

    def has_frame(self) -> bool:
        """Return whether the video reaches the present frame."""
        if self.runs and not self.stage.restarts:
            self.runs[0].peek()  # live video must not wait for a frame that the stage has not asked for
        while self.newest < self.index:
            if not self.read():
                return self.newest >= self.index
        return True

    def step(self) -> Iterator[Frame]:
        """Take the runs past the present source frame, and yield the results that count."""
        index = self.index
        for run in tuple(self.runs):
            if max(index, run.start) >= run.stop:
                run.close()
                self.runs.remove(run)
            elif index >= run.start or not self.link.keeps_context:
                while run.next_index <= index:
                    counts = run.start <= run.next_index == index
                    yield from (frame for frame in run.take() if counts)

    def read(self) -> bool:
        """Hand the next input frame to every run; return whether there was one."""
        with self.reading:
            try:
                frame = next(self.frames, None)
            except Exception as error:
                self.upstream_error = error
                raise
            if frame is None:
                return False
            if frame.index > self.newest:
                self.start_runs(frame)
                if self.link.keeps_side:
                    self.sides[frame.index] = frame.side
            frame = replace(frame, boundary=self.span.is_boundary(frame.index))
            if not self.span.start <= frame.index < self.span.end:
                frame = frame.with_side(Dropped())
            for run in tuple(self.runs):
                run.waiting.append(frame)
            self.newest = frame.index
            return True

    def start_runs(self, frame: Frame) -> None:
        """Add the runs that begin with a frame."""
        index, span = frame.index, self.span
        if frame.cut and self.stage.restarts and self.runs:
            # the scene's run takes the place of all that have begun, also of those that are warming up
            for run in self.runs:
                run.stop = min(run.stop, index)
            self.runs.append(Run(self.link, self.read, index, max(index, span.start), self.next_start))
        while self.next_start - self.stage.context <= index and self.next_start < span.end:
            start = self.next_start
            self.next_start = start + span.segment_frames if self.stage.restarts else NEVER
            self.runs.append(Run(self.link, self.read, index, start, self.next_start))


def filter_image(source: ImageArray, result: ImageArray, stages: Sequence[Stage]) -> ImageArray:
    """Pass the model's result for an image through stages, as a video of one frame. Raises StageError."""
    try:
        return run_on_image(source, result, stages)
    except Exception as error:
        if get_device(result) is None or not caused_by_gpu_shortage(error):
            raise
    return run_on_image(source, to_host(result), stages)


def run_on_image(source: ImageArray, result: ImageArray, stages: Sequence[Stage]) -> ImageArray:
    frame, first = Frame(result, 0, 1, cut=True, original=source), Fraction(1)
    current = Format(*frame.size, 8 * result.itemsize, first, first)
    for stage in stages:
        current = compute_output_format([stage], current)
        if current.frame_rate != first:
            raise StageError(f"the stage {stage.name} changes the frame rate, which an image has not")
        with stage.running():
            (frame,) = Driver(Link(stage, Span(0, 1, 1), current), iter([frame])).results()
    if result.itemsize == 1:
        return reduce_depth(frame.rgb)
    return frame.rgb if frame.rgb.itemsize == 2 else with_depth(frame.image, np.uint16)
