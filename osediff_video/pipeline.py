"""Run a chain of stages over a video. The runner owns warm-up, queues and threads; memory is flat with length."""

from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice
from typing import TypeVar

from image_core.images import resize_bicubic, with_depth
from image_core.upscalers.interface import Upscaler
from osediff_video.media.yuv import depth_of, planar_format
from osediff_video.plan import VideoPlan
from osediff_video.prefetch import QUEUE_BYTES, prefetch
from osediff_video.sources.bookmarks import Bookmarks
from osediff_video.stage import Format, Stage
from osediff_video.stages.analysis import Analysis
from osediff_video.stages.pace import Pace
from osediff_video.types import Frame
from osediff_video.warmup import NEVER, Driver, Link, Span

T = TypeVar("T")

Numbered = tuple[int, Frame]
"""A frame and the number of its segment."""

MOST_QUEUED, MOST_FOR_ENCODER = 1, 2
"""Each thread holds one more frame. Longer queues only fill up before the slowest stage."""

MOST_KEPT = 4
"""The context of a stage is kept, which saves its warm-up where a scene or the video ends, up to so many results."""


@dataclass(frozen=True)
class Pipeline:
    """Decode a video, mark its scenes, and pass it through the stages.

    upscaler: the model, for its device and threads. pace: the deadlines of live video; None where frames can wait.
    """

    plan: VideoPlan
    analysis: Analysis
    stages: Sequence[Stage]
    upscaler: Upscaler
    pace: Pace | None = None

    @property
    def context_frames(self) -> int:
        """Return how many frames before a segment the stages need."""
        return sum(stage.context for stage in self.stages)

    @property
    def lead_frames(self) -> int:
        """Return how many frames before a segment are read for it."""
        return self.context_frames + self.analysis.context_frames

    def frames(
        self, start: int = 0, end: int | None = None, bookmarks: Bookmarks | None = None, for_encoder: bool = False
    ) -> Generator[Numbered, None, None]:
        """Yield the results of the source frames from number `start` to before `end`, which are segment boundaries.

        bookmarks: where decoding can begin for `start`; those of the following segments are added.
        for_encoder: leaves the rounding to 8-bit YUV to the encoder, which dithers.
        """
        plan = self.plan
        spans = [Span(start, NEVER if end is None else end, plan.segment_frames)]
        for stage in reversed(self.stages):
            spans.insert(0, spans[0].needed_by(stage))
        bookmarks = bookmarks or Bookmarks(plan.segment_frames, self.lead_frames)
        first = max(0, spans[0].start)
        marked = self.analysis.frames(first, start, bookmarks, self.pace.clock if self.pace else None)
        with ExitStack() as stack:
            for stage in self.stages:
                stack.enter_context(stage.running())
            stack.enter_context(closing(marked))
            needed = islice(marked, spans[0].end - first)
            for frame in stack.enter_context(closing(self.connected(needed, spans[1:], for_encoder))):
                yield frame.index // plan.segment_frames, frame

    def connected(
        self, frames: Iterator[Frame], spans: Sequence[Span], for_encoder: bool
    ) -> Generator[Frame, None, None]:
        """Connect the stages, with a thread and a queue between two where the device and the frame's size allow."""
        source = current = self.plan.source_format
        on_device = False
        for number, (stage, span) in enumerate(zip(self.stages, spans, strict=True)):
            before, after = (frame_bytes(self.stages[:count], source) for count in (number, number + 1))
            # two threads on an Apple GPU end the process, in torch 2.14
            if number and stage.own_thread and not (on_device and self.upscaler.device_type == "mps"):
                frames = self.queued(frames, before)
            current, on_device = stage.output(current), on_device or stage.uses_device
            is_retimed = current.frame_rate != source.frame_rate
            keeps_context = stage.context * before <= MOST_KEPT * after
            frames = Driver(Link(stage, span, current, is_retimed, keeps_context), frames).results()
        bit_depth = max(current.bit_depth, depth_of(self.plan.encoder.pix_fmt))
        if for_encoder and bit_depth == 8 and planar_format(self.plan.encoder.pix_fmt):
            bit_depth = 16
        started = mapped(partial(fetching, bit_depth=bit_depth), frames)
        finished = mapped(lambda wait: wait(), self.queued(started, frame_bytes(self.stages, source)))
        result_bytes = picture_bytes(source, source.bit_depth) + picture_bytes(current, bit_depth)
        return self.queued(finished, result_bytes, MOST_FOR_ENCODER)

    def queued(self, items: Iterator[T], item_bytes: int, most: int = MOST_QUEUED) -> Generator[T, None, None]:
        """Compute items in a thread of their own, unless a queue has no room for one."""

        def computed() -> Generator[T, None, None]:
            self.upscaler.workers.set_threads()  # the thread count decides how torch rounds
            yield from items

        depth = min(most, QUEUE_BYTES // item_bytes)
        return prefetch(computed(), depth) if depth else computed()


def frame_bytes(stages: Sequence[Stage], source: Format) -> int:
    """Return the memory of a frame that has passed some stages."""
    current = source
    for stage in stages:
        current = stage.output(current)
    return picture_bytes(source, source.bit_depth) + picture_bytes(current) + sum(stage.frame_bytes for stage in stages)


def picture_bytes(picture: Format, bit_depth: int = 16) -> int:
    return picture.height * picture.width * 3 * (2 if bit_depth > 8 else 1)


def mapped(work: Callable[..., T], items: Iterable[object]) -> Generator[T, None, None]:
    """Do as `map`, and close a generator of items when this is closed."""
    try:
        yield from map(work, items)
    finally:
        if isinstance(items, Generator):
            items.close()


def fetching(frame: Frame, bit_depth: int) -> Callable[[], Frame]:
    """Start to copy a frame from its device; return a function that finishes it for the encoder, in another thread."""
    wait, size = frame.fetch(bit_depth), frame.size
    bare = replace(frame, pixels=frame.original, flow=None, flow_confidence=None, side={})

    def finished() -> Frame:
        result = replace(bare, pixels=wait())
        if bare.alpha is None:
            return result
        alpha = resize_bicubic(bare.alpha, *size)
        return replace(result, alpha=alpha if result.planes else with_depth(alpha, result.image.dtype))

    return finished
