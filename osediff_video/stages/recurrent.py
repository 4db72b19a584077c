"""Restore frames on their YUV planes with the compact network, which also reads its last output and the next frame."""

from collections import deque
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from functools import partial
from itertools import chain, islice, pairwise
from typing import TypeVar, cast

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.compact.doubler import Doubled, Floats, FrameInput, Neighbour
from image_core.compact.upscaler import CompactUpscaler
from image_core.controls import given_controls
from image_core.device.processor import cores
from image_core.device.workers import Workers
from image_core.errors import NotFiniteError
from image_core.upscalers.interface import Size
from osediff_video.options import VideoOptions
from osediff_video.plan import VideoPlan
from osediff_video.prefetch import parallel_map
from osediff_video.shots.overrides import Settings
from osediff_video.stage import Format, Stage
from osediff_video.stages.doubled_planes import DoubledPicture, OutputGrid, network_input, planes_of
from osediff_video.stages.pace import Pace
from osediff_video.stages.patterns import without_patterns
from osediff_video.stages.regions import double_regions
from osediff_video.temporal.coarse_flow import coarse_flow, flow_image
from osediff_video.temporal.flow import MOST_FLOW_THREADS, Estimator, dis_flow, in_pixels
from osediff_video.temporal.reuse import HELD_AHEAD, Change, Signature, StillBlocks, change_between, is_held, signature
from osediff_video.types import Frame, Planes

T = TypeVar("T")
SettingsOf = Callable[[Frame], Settings]

WARMUP_FRAMES = 6
"""The recurrence restarts this many frames before each segment, which costs as many more passes of the network."""

SETTLING_FRAMES, RESTORATION_SETTLING_FRAMES = 4, 8
"""For so many frames each network still improves what does not move."""

LONGEST_HOLD = 3
"""The network looks so far ahead for the next drawing: a repeated one tells it nothing."""

INPUT_BYTES, OUTPUT_BYTES = 12, 24
"""Of a source pixel: the network's input and its output."""


@dataclass
class Input:
    """Hold a frame as the network reads it.

    flow: to the previous frame; None at a scene change. repeated: it shows the previous frame again.
    signature, change: see `temporal.reuse`; None without reuse.
    """

    frame: Frame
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


def reuses(options: VideoOptions) -> bool:
    return options.temporal != "off" and options.reuse and not options.realtime


class CoarseFlow(Stage):
    """Attach the network's `Input`: its planes, their optical flow, and whether the frame repeats a drawing.

    wanted: for live video, whether the present frame needs flow.
    """

    context, restarts = 1, False

    def __init__(self, plan: VideoPlan, estimate: Estimator, wanted: Callable[[], bool] | None = None) -> None:
        self.estimate, self.wanted = estimate, wanted or (lambda: True)
        self.temporal, self.reuses = plan.options.temporal != "off", reuses(plan.options)
        self.lookahead, self.uses_device = HELD_AHEAD if self.reuses else 0, estimate is not dis_flow
        self.frame_bytes = INPUT_BYTES * plan.info.height * plan.info.width
        # RAFT has the device or all cores as it is; a live frame would wait for the others in flight
        self.threads = 1 if self.uses_device or wanted else max(1, min(cores() // 2, MOST_FLOW_THREADS))

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        inputs = parallel_map(pairwise(chain([None], map(self.prepared, frames))), self.with_flow, self.threads)
        for now, later in with_later(inputs, self.lookahead):
            held = self.reuses and is_held(now.change, now.flow, [one.change for one in later])
            yield now.frame.with_side(replace(now, repeated=True) if held else now)

    def prepared(self, frame: Frame) -> Input:
        planes = planes_of(frame)
        luma, chroma = network_input(planes)
        smoothed = flow_image(luma) if self.temporal else None
        own = signature(smoothed, chroma) if self.reuses and smoothed is not None else None
        return Input(frame, planes, luma, chroma, smoothed, signature=own)

    def with_flow(self, pair: tuple[Input | None, Input | None]) -> Input:
        """Relate the second of two frames to the first."""
        previous, current = pair
        assert current is not None
        if previous is None or current.frame.cut or not self.wanted():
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
            flow, shape = self.estimate(current.frame.image, previous.frame.image), current.flow_input.shape
            current.flow = cv2.resize(in_pixels(flow, *shape), shape[::-1]).transpose(2, 0, 1).copy()
        return current


class Recurrence(Stage):
    """Run the network after `CoarseFlow`, and resample its result to `size`. Raises NotFiniteError.

    workers: those of the main model, whose number of threads a first stage takes.
    """

    picture = DoubledPicture
    pace: Pace | None = None

    def __init__(
        self,
        plan: VideoPlan,
        upscaler: CompactUpscaler,
        settings_of: SettingsOf,
        size: Size,
        workers: Workers,
    ) -> None:
        self.plan, self.upscaler, self.settings_of, self.size = plan, upscaler, settings_of, size
        temporal = plan.options.temporal != "off"
        self.context = WARMUP_FRAMES if temporal else 0
        self.lookahead = LONGEST_HOLD if reuses(plan.options) else int(temporal)
        self.frame_bytes = OUTPUT_BYTES * plan.info.height * plan.info.width
        self.buffers: dict[str, Floats] = {}
        self.workers = workers

    def output(self, source: Format) -> Format:
        return replace(source, height=self.size[0], width=self.size[1])

    def running(self) -> AbstractContextManager[object]:
        return self.upscaler.scheduler.running(*self.size, self.workers.threads if self.workers.is_active else None)

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        last: State | None = None
        for current, following in self.paired(frames):
            last = self.step(current, following, last)
            yield self.result(current, last.doubled)

    def paired(self, frames: Iterator[Frame]) -> Iterator[tuple[Input, Input | None]]:
        """Yield each frame with the next one that does not repeat it."""
        for now, later in with_later((frame.side[Input] for frame in frames), self.lookahead):
            yield now, next((one for one in later if not one.repeated), later[-1] if later else None)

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
        scene, on_device = self.settings_of(current.frame), not isinstance(current.luma, np.ndarray)
        model, bias = cast(CompactUpscaler, scene.upscaler), temporal_bias(scene.options)
        frame = FrameInput(current.luma, current.chroma, previous, ahead, bias, self.buffers, on_device)
        double = partial(self.double, model, scene.options)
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
            raise NotFiniteError(0, self.place(current.frame)) from error

    def double(self, model: CompactUpscaler, options: VideoOptions, frame: FrameInput) -> Doubled:
        doubled = model.double(frame, self.size)
        if options.guard is False:
            return doubled
        return without_patterns(frame, doubled, given_controls(model.options).get("deblur", 0))

    def result(self, source: Input, doubled: Doubled | None) -> Frame:
        frame, grid = source.frame, OutputGrid.of(source.planes, self.size, self.plan.encoder.siting)
        model = self.settings_of(frame).upscaler
        picture = self.picture(source.planes, doubled, grid, model, frame.planes is None, self.place(frame))
        return replace(frame, pixels=picture)

    def place(self, frame: Frame) -> str:
        return f"frame {frame.index + 1}, at {float(frame.pts * self.plan.info.time_base):.3f} s"


def with_later(items: Iterator[T], count: int) -> Iterator[tuple[T, list[T]]]:
    """Yield each item with up to `count` of those after it."""
    window = deque(islice(items, count))
    for item in items:
        window.append(item)
        yield window.popleft(), list(window)
    while window:
        yield window.popleft(), list(window)


def temporal_bias(options: VideoOptions) -> float:
    """Map the temporal strength, 0 to 1, to -1 to 1. Its default leaves the network as it was trained."""
    usual = VideoOptions.temporal_strength
    more = 0.0 if options.temporal == "off" else options.temporal_strength - usual
    return more / (1 - usual if more > 0 else usual)
