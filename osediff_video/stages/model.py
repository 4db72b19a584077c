"""Run a model for single RGB images: one frame for each CPU worker, else in batches. Results come out in order."""

from collections.abc import Callable, Iterable, Iterator
from contextlib import AbstractContextManager
from dataclasses import replace
from itertools import compress

from image_core.device.memory import trim_heap
from image_core.errors import NotFiniteError
from image_core.upscalers.interface import Prediction, Request, Size, Upscaler
from osediff_video.options import VideoOptions
from osediff_video.prefetch import QUEUE_BYTES, buffered
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stage import Format, Stage
from osediff_video.stages.pace import Pace
from osediff_video.temporal.model_input import ModelInput, Predicted, as_frame, model_input, with_optical_flow
from osediff_video.types import Frame

BLEND_BYTES = 200
"""What the blend takes on a device for a pixel of the output: sixteen images of three float32, and some planes."""

LATENT_BYTES = 4 + 12
"""Of a pixel of the output, at most: 64 latent channels a block of 8 x 8, and a cascade's reference."""

FEATURE_BYTES = 128 * 4 + 12
"""The same for Stable Diffusion, which hands on the features of its decoder."""

TRIM_FRAMES, TRIM_PIXELS = 16, 8 << 20
"""Freed memory is returned to the system after this many frames and pixels, not sooner: it has to be cleared again."""


class Model(Stage):
    """Upscale each frame to `size`; a repeated frame reuses the last result. Raises NotFiniteError.

    Where an earlier stage has upscaled the frame, the model starts from that.
    """

    restarts = False  # the workers would run dry at every segment
    pace: Pace | None = None

    def __init__(self, overrides: SceneOverrides, source: Format, size: Size) -> None:
        self.overrides, self.time_base, self.size = overrides, source.time_base, size
        self.upscaler, self.keeps_latent = overrides.usual.upscaler, overrides.usual.options.temporal == "latent"
        latent_bytes = FEATURE_BYTES if self.keeps_latent and self.upscaler.generative else LATENT_BYTES
        self.frame_bytes = size[0] * size[1] * latent_bytes * self.keeps_latent

    def output(self, source: Format) -> Format:
        return replace(source, height=self.size[0], width=self.size[1])

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        between = max(TRIM_FRAMES, TRIM_PIXELS // (self.size[0] * self.size[1]))
        for number, frame in enumerate(self.results(frames), 1):
            if number % between == 0:
                trim_heap()
            yield frame

    def results(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        return map(as_frame, self.predictions(map(started, frames)))

    def predictions(self, inputs: Iterable[ModelInput]) -> Iterator[Predicted]:
        upscaler, pixels = self.upscaler, self.size[0] * self.size[1]
        workers, on_gpu = upscaler.workers.count, upscaler.device_type != "cpu"
        # a GPU, and every second worker, has one more batch to start with; more would only take memory
        in_flight = workers + min(workers // 2, QUEUE_BYTES // (6 * pixels)) if workers > 1 else int(on_gpu)
        stays_on_gpu = on_gpu and upscaler.planner.has_beside(pixels * BLEND_BYTES)
        for batch, is_computed, wait in buffered(self.submitted(inputs), in_flight):
            try:
                predictions = iter(wait())
            except NotFiniteError as error:
                raise NotFiniteError(
                    error.index, self.place(list(compress(batch, is_computed))[error.index])
                ) from error
            for step, computed in zip(batch, is_computed, strict=True):
                if computed:  # as the first frame always is
                    last = next(predictions) if stays_on_gpu else next(predictions).on_cpu()
                yield step.with_prediction(last)

    def submitted(
        self, inputs: Iterable[ModelInput]
    ) -> Iterator[tuple[list[ModelInput], list[bool], Callable[[], list[Prediction]]]]:
        """Start each batch. Yields it, which of its frames the model computes, and a function that waits for those."""
        for number, batch in enumerate(batches(inputs, self.overrides, self.size)):
            upscaler, is_computed = self.overrides.at(batch[0].frame).upscaler, [not step.repeated for step in batch]
            is_computed[0] |= number == 0 or batch[0].frame.boundary
            requests = [request_of(step, upscaler, self.keeps_latent) for step in compress(batch, is_computed)]
            yield batch, is_computed, upscaler.submit_batch(requests, self.size)

    def place(self, step: ModelInput) -> str:
        return f"frame {step.position + 1}, at {float(step.frame.pts * self.time_base):.3f} s"


class Prefilter(Model):
    """Pass each frame through an x1 model. Later stages take its result for the source."""

    def __init__(self, upscaler: Upscaler, source: Format) -> None:
        super().__init__(SceneOverrides((), VideoOptions(temporal="off"), upscaler), source, source.size)

    def running(self) -> AbstractContextManager[object]:
        return self.upscaler.scheduler.running(*self.size, threads=1)  # the same bits on any number of cores

    def run(self, frames: Iterator[Frame]) -> Iterator[Frame]:
        steps = (replace(step, position=step.frame.index) for step in with_optical_flow(frames, 0, None))
        return (replace(step.frame, pixels=step.prediction.array()) for step in self.predictions(steps))

    def place(self, step: ModelInput) -> str:
        return f"--prefilter, {super().place(step)}"


def started(frame: Frame) -> ModelInput:
    """Return the model's input. After an earlier upscale, the multi-frame upscale serves small text only."""
    step = model_input(frame)
    return step if frame.pixels is step.frame.pixels else replace(step, start=frame.rgb, plain=step.start)


def batches(inputs: Iterable[ModelInput], overrides: SceneOverrides, size: Size) -> Iterator[list[ModelInput]]:
    """Group frames as the model takes them for outputs of `size`.

    The batch decides how a GPU rounds, so every run begins one at the same frames, wherever it was resumed.
    """
    batch: list[ModelInput] = []
    for step in inputs:
        frame, upscaler = step.frame, overrides.at(step.frame).upscaler
        if batch and (frame.boundary or frame.cut or settings_of(batch[0].frame) != settings_of(frame)):
            yield batch
            batch = []
        batch.append(step)
        if upscaler.workers.count > 1 or len(batch) >= upscaler.scheduler.workload_for(*size).batch:
            yield batch
            batch = []
    if batch:
        yield batch


def settings_of(frame: Frame) -> tuple[object, ...]:
    return frame.settings_index, frame.damage


def request_of(step: ModelInput, upscaler: Upscaler, keep_latent: bool = False) -> Request:
    embedding = None if upscaler.prompter is None else step.embedding  # a scene's own prompt replaces its tags
    decodes_later = keep_latent and upscaler.blends_latent
    arguments = step.color_stats, embedding, step.start, keep_latent, not decodes_later, step.plain
    return Request(step.frame.image, *arguments, deep=True)
