"""Restore frames on their YUV planes with the compact network, which also reads its last output and the next frame."""

from collections.abc import Iterator
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from functools import partial
from typing import Any, NamedTuple

from image_core.arrays.placement import get_device
from image_core.arrays.steps import run_step
from image_core.errors import NotFiniteError
from image_core.networks.compact.doubler import Doubled, Floats, FrameInput, Neighbour
from image_core.options.controls import given_controls
from image_core.upscalers.compact import CompactUpscaler
from image_core.upscalers.interface import Size
from image_core.upscalers.restored import get_first_stage
from osediff_video.flow.duplicates import StillBlocks
from osediff_video.options.video import VideoOptions
from osediff_video.planes.picture import Picture, convert_for_network, get_planes, place_on_output
from osediff_video.prefetch import look_ahead
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Format, Stage, describe_place
from osediff_video.stages.motion import Movement, get_movement
from osediff_video.stages.pace import Pace
from osediff_video.stages.recurrent.patterns import remove_patterns
from osediff_video.stages.recurrent.regions import double_regions
from osediff_video.types import Frame, Planes

WARMUP_FRAMES = 6
"""The recurrence restarts this many frames before each segment, which costs as many more passes of the network."""

SETTLING_FRAMES, RESTORATION_SETTLING_FRAMES = 4, 8
"""For so many frames each network still improves what does not move."""

LONGEST_HOLD = 3
"""The network looks so far ahead for the next drawing: a repeated one tells it nothing."""

OUTPUT_BYTES = 24
"""Of a source pixel: the network's output."""


class Input(NamedTuple):
    """Hold a frame as the network reads it."""

    frame: Frame
    movement: Movement
    planes: Planes
    luma: Floats
    chroma: Floats


@dataclass(frozen=True)
class State:
    """Hold what the recurrence passes from one frame to the next."""

    doubled: Doubled
    still: StillBlocks | None
    controls: dict[str, float]


class Restore(Stage):
    """Run the network after `Motion`, and resample its result to `size`. Raises NotFiniteError.

    model: for the whole video, and for scenes whose own model has no first stage. siting: of the encoder's chroma.
    reads_next: False leaves the network only the earlier frames.
    """

    is_asynchronous = True
    pace: Pace | None = None

    def __init__(
        self,
        model: CompactUpscaler,
        scenes: SceneOverrides,
        source: Format,
        size: Size,
        siting: tuple[float, float],
        reads_next: bool = True,
    ) -> None:
        self.model, self.scenes, self.source, self.size, self.siting = model, scenes, source, size, siting
        options = scenes.usual.options
        fuses = not model.is_single_frame if options.fuse is None else options.fuse
        self.is_recurrent = options.temporal != "off" and fuses
        self.reuses = self.is_recurrent and options.reuse and not options.realtime
        self.context = WARMUP_FRAMES if self.is_recurrent else 0
        self.lookahead = LONGEST_HOLD if self.reuses else int(self.is_recurrent and reads_next)
        self.frame_bytes = OUTPUT_BYTES * source.height * source.width
        self.buffers: dict[str, Any] = {}

    def output(self, source: Format) -> Format:
        return replace(source, height=self.size[0], width=self.size[1])

    def running(self) -> AbstractContextManager[object]:
        workers = self.scenes.usual.upscaler.workers  # a first stage takes the main model's number of threads
        return self.model.scheduler.running(*self.size, workers.threads if workers.is_active else None)

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        last: State | None = None
        for current, following in self.pair_with_next(frames):
            before, last = last, self.step(current, following, last)
            # at a boundary, the previous frame was made by another run
            is_repeated = before is not None and last.doubled is before.doubled and not current.frame.boundary
            yield self.make_frame(current, last.doubled, is_repeated)

    def pair_with_next(self, frames: Iterator[Frame]) -> Iterator[tuple[Input, Input | None]]:
        """Yield each frame with the next one that does not repeat it."""
        for now, later in look_ahead(map(self.read_input, frames), self.lookahead):
            yield now, next((one for one in later if not one.movement.is_repeated), later[-1] if later else None)

    def read_input(self, frame: Frame) -> Input:
        planes = get_planes(frame)
        luma, chroma = run_step(self.model.find_array_device(self.size), convert_for_network, planes)
        return Input(frame, get_movement(frame), planes, luma, chroma)

    def choose_model(self, frame: Frame) -> CompactUpscaler:
        return get_first_stage(self.scenes.at(frame).upscaler) or self.model

    def step(self, current: Input, following: Input | None, last: State | None) -> State:
        """Double one frame. A repeated frame repeats the result within its segment, so that it cannot drift."""
        movement, previous, ahead = current.movement, None, None
        if last is not None and movement.is_repeated:
            return last
        if last is not None and movement.coarse_flow is not None:
            previous = Neighbour(last.doubled[0], movement.coarse_flow, last.doubled[1])
        if following is not None and following.movement.coarse_flow is not None:
            # the negative of its flow is close to the forward flow
            ahead = Neighbour(following.luma, -following.movement.coarse_flow, following.chroma)
        model, options = self.choose_model(current.frame), self.scenes.at(current.frame).options
        frame = FrameInput(current.luma, current.chroma, previous, ahead, compute_temporal_bias(options), self.buffers)
        double = partial(self.double, model, options)
        controls = given_controls(model.options)
        try:
            if movement.signature is None:
                return State(double(frame), None, controls)
            if last is None or last.still is None or previous is None or controls != last.controls:
                return State(double(frame), StillBlocks.start(movement.signature), controls)
            settling = RESTORATION_SETTLING_FRAMES if model.restores else SETTLING_FRAMES
            regions = last.still.choose_regions(movement.signature, settling)
            doubled = (
                double(frame)
                if regions is None
                else double_regions(double, frame, regions, last.doubled, model.is_on_gpu)
            )
            return State(doubled, last.still, controls)
        except NotFiniteError as error:
            raise NotFiniteError(0, describe_place(current.frame, self.source)) from error

    def double(self, model: CompactUpscaler, options: VideoOptions, frame: FrameInput) -> Doubled:
        doubled = model.double(frame, self.size)
        if options.guard is False:
            return doubled
        # a fine-tuned network may have learned to remove any blur
        deblur = 1 if model.is_pinned else given_controls(model.options).get("deblur", 0)
        return remove_patterns(frame, doubled, deblur)

    def make_frame(self, source: Input, doubled: Doubled | None, is_repeated: bool) -> Frame:
        frame, grid = source.frame, place_on_output(source.planes, self.size, self.siting)
        picture = Picture(
            source.planes, doubled, grid, self.choose_model(frame), frame.planes is None, get_device(source.luma)
        )
        return replace(frame, pixels=picture).with_side(Movement(source.movement.is_identical, is_repeated))


def compute_temporal_bias(options: VideoOptions) -> float:
    """Map the temporal strength, 0 to 1, to -1 to 1. Its default leaves the network as it was trained."""
    usual = VideoOptions.temporal_strength
    more = 0.0 if options.temporal == "off" else options.temporal_strength - usual
    return more / (1 - usual if more > 0 else usual)
