"""Restore frames on their YUV planes with the compact network, which also reads its last output and the next frame."""

from collections import deque
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, islice, pairwise
from typing import TypeVar, cast

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.compact.doubler import Doubled, Floats, FrameInput, Neighbour
from image_core.compact.upscaler import CompactUpscaler
from image_core.device.processor import cores
from image_core.errors import NotFiniteError
from osediff_video.options import VideoOptions
from osediff_video.plan import VideoPlan
from osediff_video.prefetch import parallel_map
from osediff_video.restorers.doubled_planes import network_input, output_frame, planes_of
from osediff_video.restorers.estimator import flow_estimator
from osediff_video.restorers.pace import Pace
from osediff_video.restorers.queues import overlapped, watch
from osediff_video.restorers.regions import double_regions
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.shots.scenes import Scenes
from osediff_video.temporal.coarse_flow import coarse_flow, flow_image
from osediff_video.temporal.flow import MOST_FLOW_THREADS, dis_flow, in_pixels
from osediff_video.temporal.reuse import HELD_AHEAD, Change, Signature, StillBlocks, change_between, is_held, signature
from osediff_video.types import Frame, Planes

T = TypeVar("T")

WARMUP_FRAMES = 6
"""The recurrence restarts this many frames before each segment, which costs as many more passes of the network."""

SETTLING_FRAMES, RESTORATION_SETTLING_FRAMES = 4, 8
"""For so many frames each network still improves what does not move."""

LONGEST_HOLD = 3
"""The network looks so far ahead for the next drawing: a repeated one tells it nothing."""

QUEUED_BYTES = 48
"""Of a source pixel in a queue: the frame, the network's input and its output."""


@dataclass
class Input:
    """Hold a frame as the network reads it.

    flow: to the previous frame; None at a scene change. repeated: it shows the previous frame again.
    signature, change: see `temporal.reuse`; None without reuse.
    """

    frame: Frame
    position: int
    planes: Planes
    luma: Floats
    chroma: Floats
    flow_input: NDArray[np.uint8] | None
    flow: Floats | None = None
    repeated: bool = False
    signature: Signature | None = None
    change: Change | None = None


@dataclass(frozen=True)
class State:
    """Hold what the recurrence passes from one frame to the next."""

    doubled: Doubled
    still: StillBlocks | None


Pair = tuple[Input, Input | None]
"""A frame and the next one that differs."""


class RecurrentRestorer:
    """Implement `Restorer`. Raises MediaError for --shots, CheckpointError for options that need a latent."""

    pace: Pace | None = None
    keeps_tensors = False

    def __init__(self, plan: VideoPlan, upscaler: CompactUpscaler, scenes: Scenes) -> None:
        if plan.options.uncertainty:
            upscaler.require_latent("--uncertainty")
        self.plan, self.upscaler, self.temporal = plan, upscaler, plan.options.temporal != "off"
        self.overrides = SceneOverrides(scenes.shots, plan.options, upscaler)
        self.estimate = flow_estimator(plan, upscaler)
        self.reuses = self.temporal and plan.options.reuse and not plan.options.realtime
        self.context_frames = WARMUP_FRAMES if self.temporal else 0
        self.lookahead_frames = LONGEST_HOLD + HELD_AHEAD if self.reuses else int(self.temporal)
        self.buffers: dict[str, Floats] = {}

    def restore(self, frames: Iterator[Frame], first: int, start: int, end: int | None) -> Iterator[Frame]:
        plan, begin = self.plan, max(first, start - self.context_frames)
        item_bytes = QUEUED_BYTES * plan.info.height * plan.info.width
        needed = (self.prepared(frame, position) for position, frame in enumerate(frames, first) if position >= begin)
        inputs: Iterator[Input] = parallel_map(pairwise(chain([None], needed)), self.with_flow, self.flow_threads)
        if self.estimate is dis_flow or self.upscaler.device_type != "mps":  # torch 2.14 bears one thread there
            inputs = overlapped(inputs, item_bytes, partial(watch, plan))
        pairs = (pair for pair in self.paired(inputs) if end is None or pair[0].position < end)
        return overlapped(self.finished(overlapped(self.doubled(pairs, start), item_bytes, most=1)), item_bytes // 4)

    def paired(self, inputs: Iterator[Input]) -> Iterator[Pair]:
        """Mark the frames that repeat a drawing, and give each frame the next one that does not."""
        if not self.reuses:
            return ((now, later[0] if later else None) for now, later in with_later(inputs, 1))
        marked = (
            replace(now, repeated=True) if is_held(now.change, now.flow, [one.change for one in later]) else now
            for now, later in with_later(inputs, HELD_AHEAD)
        )
        return (
            (now, next((one for one in later if not one.repeated), later[-1] if later else None))
            for now, later in with_later(marked, LONGEST_HOLD)
        )

    @property
    def flow_threads(self) -> int:
        return max(1, min(cores() // 2, MOST_FLOW_THREADS)) if self.estimate is dis_flow else 1

    def prepared(self, frame: Frame, position: int) -> Input:
        planes = planes_of(frame)
        luma, chroma = network_input(planes)
        smoothed = flow_image(luma) if self.temporal else None
        own = signature(smoothed, chroma) if self.reuses and smoothed is not None else None
        return Input(frame, position, planes, luma, chroma, smoothed, signature=own)

    def with_flow(self, pair: tuple[Input | None, Input | None]) -> Input:
        """Relate the second of two frames to the first."""
        previous, current = pair
        assert current is not None
        if previous is None or current.frame.cut:
            return current
        if current.signature is not None and previous.signature is not None:
            current.change = change_between(previous.signature, current.signature)
        if current.change is None or not current.change.peak:
            planes = (current.luma, previous.luma), (current.chroma, previous.chroma)
            current.repeated = all(np.array_equal(*both) for both in planes)
        if current.repeated or current.flow_input is None or previous.flow_input is None:
            return current
        if self.estimate is dis_flow:
            current.flow = coarse_flow(current.flow_input, previous.flow_input)
        else:
            self.upscaler.workers.set_threads()
            flow, shape = self.estimate(current.frame.image, previous.frame.image), current.flow_input.shape
            current.flow = cv2.resize(in_pixels(flow, *shape), shape[::-1]).transpose(2, 0, 1).copy()
        return current

    def doubled(self, pairs: Iterable[Pair], start: int) -> Iterator[tuple[Input, Doubled | None]]:
        """Run the network, and yield its results from frame number `start` on."""
        last: State | None = None
        context: deque[Pair] = deque(maxlen=self.context_frames)
        for current, following in pairs:
            if current.frame.cut:  # nothing before it counts
                context.clear()
            if current.position >= start:
                if current.position % self.plan.segment_frames == 0:
                    last = None
                    for pair in context:
                        last = self.step(*pair, last)
                last = self.step(current, following, last)
                yield current, last.doubled
            context.append((current, following))

    def step(self, current: Input, following: Input | None, last: State | None) -> State:
        """Double one frame. A repeated frame repeats the result within its segment, so that it cannot drift."""
        if last is not None and current.repeated:
            return last
        previous, ahead = None, None
        if last is not None and current.flow is not None:
            previous = Neighbour(last.doubled[0], current.flow, last.doubled[1])
        if following is not None and following.flow is not None:
            # the negative of its flow is close to the forward flow
            ahead = Neighbour(following.luma, -following.flow, following.chroma)
        scene = self.overrides.at(current.frame)
        model, bias = cast(CompactUpscaler, scene.upscaler), temporal_bias(scene.options)
        frame = FrameInput(current.luma, current.chroma, previous, ahead, bias, self.buffers, self.keeps_tensors)
        double = partial(model.double, size=(self.plan.height, self.plan.width))
        try:
            if current.signature is None:
                return State(double(frame), None)
            if last is None or last.still is None or previous is None:
                return State(double(frame), StillBlocks.of(current.signature))
            settling = RESTORATION_SETTLING_FRAMES if model.restores else SETTLING_FRAMES
            regions = last.still.regions(current.signature, settling)
            doubled = double(frame) if regions is None else double_regions(double, frame, regions, last.doubled)
            return State(doubled, last.still)
        except NotFiniteError as error:
            raise self.not_finite(current) from error

    def not_finite(self, source: Input) -> NotFiniteError:
        time_s = float(source.frame.pts * self.plan.info.time_base)
        return NotFiniteError(0, f"frame {source.position + 1}, at {time_s:.3f} s")

    def finished(self, results: Iterable[tuple[Input, Doubled | None]]) -> Iterator[Frame]:
        for source, doubled in results:
            model = self.overrides.at(source.frame).upscaler
            yield output_frame(source.frame, source.planes, doubled, self.plan, model)


def with_later(items: Iterator[T], count: int) -> Iterator[tuple[T, list[T]]]:
    """Yield each item with up to `count` of those after it."""
    window = deque(islice(items, count))
    while window:
        window.extend(islice(items, 1))
        yield window.popleft(), list(window)


def temporal_bias(options: VideoOptions) -> float:
    """Map the temporal strength, 0 to 1, to -1 to 1. Its default leaves the network as it was trained."""
    usual = VideoOptions.temporal_strength
    more = 0.0 if options.temporal == "off" else options.temporal_strength - usual
    return more / (1 - usual if more > 0 else usual)
