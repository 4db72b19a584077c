"""Run a chain of stages over a video. The runner owns warm-up, queues and threads; memory is flat with length."""

from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass, replace
from functools import partial
from itertools import islice

import numpy as np

from image_core.images import resize_bicubic, with_depth
from image_core.upscalers.interface import Upscaler
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.levels import strip_frame
from osediff_video.media.yuv import depth_of, planar_format
from osediff_video.pipeline.analysis import Analysis
from osediff_video.planning.plan import VideoPlan
from osediff_video.prefetch import QUEUE_BYTES, prefetch
from osediff_video.sources.bookmarks import Bookmarks
from osediff_video.sources.loop import close_loop, is_looping
from osediff_video.stage import Format, Stage, compute_output_format
from osediff_video.stages.pace import Pace
from osediff_video.types import Frame, Planes
from osediff_video.warmup import NEVER, Driver, Link, Span

Numbered = tuple[int, Frame]
"""A frame and the number of its segment."""

MOST_FOR_ENCODER = 2
"""Each thread holds one more frame. Longer queues only fill up before the slowest stage, unless it takes batches."""

QUEUE_SHARE = 1 / 30
"""Of the model's room on a GPU, for each queue there. All of them then take about half of what the model leaves."""

LEAST_ON_GPU = 4
"""Frames in a queue, memory permitting: stages wait for the GPU at different times."""

MOST_KEPT = 4
"""The context of a stage is kept, which saves its warm-up where a scene or the video ends, up to so many results."""


@dataclass(frozen=True)
class Pipeline:
    """Decode a video, mark its scenes, and pass it through the stages.

    upscaler: the model, for its device and threads. pace: the deadlines of live video; None where frames can wait.
    downloads: False leaves results on the GPU that has made them.
    """

    plan: VideoPlan
    analysis: Analysis
    stages: Sequence[Stage]
    upscaler: Upscaler
    pace: Pace | None = None
    downloads: bool = True

    @property
    def context_frames(self) -> int:
        """Return how many frames before a segment the stages need."""
        return sum(stage.context for stage in self.stages)

    @property
    def lookahead_frames(self) -> int:
        return sum(stage.lookahead for stage in self.stages)

    @property
    def lead_frames(self) -> int:
        """Return how many frames before a segment are read for it."""
        return self.context_frames + self.analysis.context_frames

    def frames(
        self, start: int = 0, end: int | None = None, bookmarks: Bookmarks | None = None, for_encoder: bool = False
    ) -> Generator[Numbered]:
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
            loops = plan.options.interpolates and is_looping(plan.source, plan.options)
            needed = islice(close_loop(marked, plan.source) if loops else marked, spans[0].end - first)
            for frame in stack.enter_context(closing(self.connect(needed, spans[1:], for_encoder))):
                yield frame.index // plan.segment_frames, frame

    def connect(self, frames: Iterator[Frame], spans: Sequence[Span], for_encoder: bool) -> Generator[Frame]:
        """Connect the stages, with a thread and a queue between two where the device and the frame's size allow."""
        source = current = self.plan.source_format
        on_device = [number for number, stage in enumerate(self.stages) if stage.uses_device] or [0]
        for number, (stage, span) in enumerate(zip(self.stages, spans, strict=True)):
            before, after = (count_frame_bytes(self.stages[:count], source) for count in (number, number + 1))
            # two threads on an Apple GPU end the process, in torch 2.14
            if (
                number
                and stage.own_thread
                and not (on_device[0] < number <= on_device[-1] and self.upscaler.device_type == "mps")
            ):
                frames = self.enqueue(frames, before, max(stage.queued_frames, self.stages[number - 1].queued_frames))
            current = stage.output(current)
            is_retimed = current.frame_rate != source.frame_rate
            keeps_context = stage.context * before <= MOST_KEPT * after
            is_users = any(stage is one for one in self.plan.stages)
            frames = Driver(Link(stage, span, current, is_retimed, keeps_context, is_users), frames).results()
        bit_depth = max(current.bit_depth, depth_of(self.plan.encoder.pix_fmt))
        if for_encoder and bit_depth == 8 and planar_format(self.plan.encoder.pix_fmt):
            bit_depth = 16
        queued = self.enqueue(frames, count_frame_bytes(self.stages, source), self.stages[-1].queued_frames)
        encoder = self.plan.encoder.intermediate if for_encoder else None
        finish = partial(finish_frame, bit_depth=bit_depth, encoder=encoder, downloads=self.downloads)
        finished = map_and_close(finish, queued)
        result_bytes = count_picture_bytes(source, source.bit_depth) + count_picture_bytes(current, bit_depth)
        return self.enqueue(finished, result_bytes, MOST_FOR_ENCODER)

    def enqueue[T](self, items: Iterator[T], item_bytes: int, most: int) -> Generator[T]:
        """Compute items in a thread of their own, unless a queue has no room for one."""

        def compute() -> Generator[T]:
            self.upscaler.workers.set_threads()  # the thread count decides how torch rounds
            yield from items

        room_bytes = QUEUE_BYTES
        if self.upscaler.is_on_gpu and self.upscaler.find_array_device(self.plan.upscaled_size):
            room_bytes = int(QUEUE_SHARE * self.upscaler.planner.room_bytes)
            most = most if self.pace else max(most, LEAST_ON_GPU)
        depth = min(most, room_bytes // item_bytes)
        return prefetch(compute(), depth) if depth else compute()


def count_frame_bytes(stages: Sequence[Stage], source: Format) -> int:
    """Return the memory of a frame that has passed some stages."""
    pictures = count_picture_bytes(source, source.bit_depth), count_picture_bytes(compute_output_format(stages, source))
    return sum(pictures) + sum(stage.frame_bytes for stage in stages)


def count_picture_bytes(picture: Format, bit_depth: int = 16) -> int:
    return picture.height * picture.width * 3 * (2 if bit_depth > 8 else 1)


def map_and_close[T](work: Callable[..., T], items: Iterable[object]) -> Generator[T]:
    """Do as `map`, and close a generator of items when this is closed."""
    try:
        yield from map(work, items)
    finally:
        if isinstance(items, Generator):
            items.close()


def finish_frame(frame: Frame, bit_depth: int, encoder: EncoderPlan | None = None, downloads: bool = True) -> Frame:
    """Round a frame and bring it to the host, drop what only stages need, and resize its alpha.

    encoder: a frame on a GPU is converted for it there, so that only its planes come down.
    """
    result = replace(strip_frame(frame), pixels=frame.quantize(bit_depth))
    if encoder and result.device and (planes := encoder.round_planes(result)):
        result = replace(result, pixels=planes)
    if downloads:
        result = replace(result, pixels=result.samples)
    if frame.alpha is None:
        return result
    samples = result.rounded.y if isinstance(result.rounded, Planes) else result.rounded
    dtype = np.uint8 if samples.itemsize == 1 else np.uint16
    return replace(result, alpha=with_depth(resize_bicubic(frame.alpha, *frame.size), dtype))
