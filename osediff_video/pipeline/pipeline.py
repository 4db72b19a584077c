"""Run a chain of stages over a video. The runner owns warm-up, queues and threads; memory is flat with length."""

from collections.abc import Callable, Generator, Iterable, Iterator, Sequence
from contextlib import ExitStack, closing
from dataclasses import dataclass
from functools import partial
from itertools import islice
from typing import TYPE_CHECKING

from image_core.upscalers.interface import Upscaler
from osediff_video.media.yuv import depth_of, planar_format
from osediff_video.pipeline.analysis import Analysis
from osediff_video.pipeline.finishing import finish_frame, round_frame
from osediff_video.pipeline.recovery import CudaChain
from osediff_video.planning.plan import VideoPlan
from osediff_video.prefetch import QUEUE_BYTES, prefetch
from osediff_video.sources.bookmarks import Bookmarks
from osediff_video.sources.loop import close_loop, is_looping
from osediff_video.stage import Format, Stage, compute_output_format
from osediff_video.stages import optional
from osediff_video.stages.pace import Pace
from osediff_video.stages.recurrent.stage import Restore
from osediff_video.types import Frame
from osediff_video.warmup import NEVER, Driver, Link, Span

if TYPE_CHECKING:
    from image_core.device.session import GpuSession

Numbered = tuple[int, Frame]
"""A frame and the number of its segment."""

MOST_FOR_ENCODER = 2
"""Each thread holds one more frame. Longer queues only fill up before the slowest stage, unless it takes batches."""

QUEUE_SHARE = 1 / 30
"""Of the model's room on a GPU, for each queue there. All of them then take about half of what the model leaves."""

LEAST_ON_GPU = 4
"""Frames in a queue, memory permitting: its threads wait at different times."""

MOST_KEPT = 4
"""The context of a stage is kept, which saves its warm-up where a scene or the video ends, up to so many results."""


@dataclass(frozen=True)
class Pipeline:
    """Decode a video, mark its scenes, and pass it through the stages.

    upscaler: the model, for its device and threads. pace: the deadlines of live video; None where frames can wait.
    downloads: False leaves results on the GPU that has made them.
    rewinds: after a failure on a CUDA GPU it goes on from the source frames that it keeps; False raises RetryError.
    defers_checks: False checks each result of a network for NaN at once, and not with the frame's download.
    """

    plan: VideoPlan
    analysis: Analysis
    stages: Sequence[Stage]
    upscaler: Upscaler
    pace: Pace | None = None
    downloads: bool = True
    rewinds: bool = True
    defers_checks: bool = True

    @property
    def context_frames(self) -> int:
        """Return how many frames before a segment the stages need."""
        return sum(stage.context for stage in self.stages)

    @property
    def is_resident(self) -> bool:
        """Return whether the frames stay on a GPU between the stages."""
        return self.upscaler.is_on_gpu and self.upscaler.find_array_device(self.plan.upscaled_size) is not None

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
        span = Span(start, NEVER if end is None else end, plan.segment_frames)
        bookmarks = bookmarks or Bookmarks(plan.segment_frames, self.lead_frames)
        first = max(0, start - self.context_frames)
        marked = self.analysis.frames(first, start, bookmarks, self.pace.clock if self.pace else None)
        with ExitStack() as stack:
            for stage in self.stages:
                stack.enter_context(stage.running())
            stack.enter_context(closing(marked))
            loops = plan.options.interpolates and is_looping(plan.source, plan.options)
            count = span.end + self.lookahead_frames - first
            needed = islice(close_loop(marked, plan.source) if loops else marked, count)
            for frame in stack.enter_context(closing(self.run_stages(needed, span, for_encoder))):
                yield frame.index // plan.segment_frames, frame

    def run_stages(self, frames: Iterator[Frame], span: Span, for_encoder: bool) -> Generator[Frame]:
        model = self.upscaler
        connect = partial(self.connect, for_encoder=for_encoder)
        if model.device_type != "cuda":
            return connect(frames, span)
        # a large model gains nothing, live video has to know how long a frame takes, and a user's stage may run a model
        waits = model.generative or self.pace or self.plan.stages
        others = [stage.model for stage in self.stages if isinstance(stage, Restore | optional.Prefilter)]
        defers_checks = self.defers_checks and self.is_resident and not waits
        chain = CudaChain(connect, model, others, self.plan.upscaled_size, defers_checks)
        return chain.run_rewinding(frames, span, self.context_frames) if self.rewinds else chain.run(frames, span)

    def connect(
        self, frames: Iterator[Frame], span: Span, for_encoder: bool, session: "GpuSession | None" = None
    ) -> Generator[Frame]:
        """Connect the stages, with a thread and a queue between two where the device and the frame's size allow."""
        spans = [span]
        for stage in reversed(self.stages[1:]):
            spans.insert(0, spans[0].needed_by(stage))
        enqueue = partial(self.enqueue, session=session)
        source = current = self.plan.source_format
        for number, stage in enumerate(self.stages):
            before, after = (count_frame_bytes(self.stages[:count], source) for count in (number, number + 1))
            if self.has_own_thread(number):
                frames = enqueue(frames, before, max(stage.queued_frames, self.stages[number - 1].queued_frames))
            current = stage.output(current)
            is_retimed = current.frame_rate != source.frame_rate
            keeps_context = stage.context * before <= MOST_KEPT * after
            is_users = any(stage is one for one in self.plan.stages)
            frames = Driver(Link(stage, spans[number], current, is_retimed, keeps_context, is_users), frames).results()
        bit_depth = max(current.bit_depth, depth_of(self.plan.encoder.pix_fmt))
        if for_encoder and bit_depth == 8 and planar_format(self.plan.encoder.pix_fmt):
            bit_depth = 16
        if not self.is_asynchronous(self.stages[-1]):
            frames = enqueue(frames, count_frame_bytes(self.stages, source), self.stages[-1].queued_frames)
        encoder = self.plan.encoder.intermediate if for_encoder else None
        rounding = partial(round_frame, bit_depth=bit_depth, encoder=encoder, downloads=self.downloads, session=session)
        transfers = map_and_close(rounding, frames)
        result_bytes = count_picture_bytes(source, source.bit_depth) + count_picture_bytes(current, bit_depth)
        if self.is_resident:
            transfers = enqueue(transfers, result_bytes, MOST_FOR_ENCODER)
        return enqueue(map_and_close(finish_frame, transfers), result_bytes, MOST_FOR_ENCODER)

    def has_own_thread(self, number: int) -> bool:
        """Return whether a stage runs in another thread than the one before it."""
        stage = self.stages[number]
        if not number or not stage.own_thread:
            return False
        if self.upscaler.device_type == "mps":  # two threads on an Apple GPU end the process, in torch 2.14
            on_device = [place for place, one in enumerate(self.stages) if one.uses_device] or [0]
            return not on_device[0] < number <= on_device[-1]
        return not (self.is_asynchronous(stage) and self.is_asynchronous(self.stages[number - 1]))

    def is_asynchronous(self, stage: Stage) -> bool:
        """Return whether a stage only queues work on a GPU. For live video, the model waits for each frame."""
        return stage.is_asynchronous and self.is_resident and not self.pace

    def enqueue[T](
        self, items: Iterator[T], item_bytes: int, most: int, session: "GpuSession | None" = None
    ) -> Generator[T]:
        """Compute items in a thread of their own, unless a queue has no room for one."""

        def compute() -> Generator[T]:
            self.upscaler.workers.set_threads()  # the thread count decides how torch rounds
            yield from items

        room_bytes = QUEUE_BYTES
        if self.is_resident:
            room_bytes = int(QUEUE_SHARE * self.upscaler.planner.room_bytes)
            most = most if self.pace else max(most, LEAST_ON_GPU)
        depth = min(most, room_bytes // item_bytes)
        computed = session.drive(compute()) if session else compute()
        return prefetch(computed, depth) if depth else computed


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
