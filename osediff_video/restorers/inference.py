"""Run the model on frames: one frame for each CPU worker, else in batches. Predictions come out in order."""

from collections.abc import Callable, Iterable, Iterator
from itertools import compress

from image_core.errors import NotFiniteError
from image_core.upscalers.interface import Prediction, Request, Upscaler
from osediff_video.plan import VideoPlan
from osediff_video.prefetch import buffered
from osediff_video.restorers.queues import QUEUE_BYTES
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.temporal.blend import WARMUP_FRAMES
from osediff_video.temporal.model_input import ModelInput, Predicted

BLEND_BYTES = 200
"""What the blend takes on a device for a pixel of the output: sixteen images of three float32, and some planes."""


def with_predictions(
    inputs: Iterable[ModelInput], plan: VideoPlan, overrides: SceneOverrides, keep_latent: bool
) -> Iterator[Predicted]:
    """Add the model's prediction to each frame; a repeated frame reuses the last one. Raises NotFiniteError."""
    upscaler, pixels = overrides.usual.upscaler, plan.height * plan.width
    workers, on_gpu = upscaler.workers.count, upscaler.device_type != "cpu"
    # a GPU or a worker that is done has one more batch to start with; more would only take memory
    in_flight = workers + min(workers, QUEUE_BYTES // (3 * pixels)) if workers > 1 else int(on_gpu)
    stays_on_gpu = on_gpu and upscaler.planner.has_beside(pixels * BLEND_BYTES)
    for batch, is_computed, wait in buffered(submitted(inputs, plan, overrides, keep_latent), in_flight):
        try:
            predictions = iter(wait())
        except NotFiniteError as error:
            step = list(compress(batch, is_computed))[error.index]
            time_s = float(step.frame.pts * plan.info.time_base)
            raise NotFiniteError(error.index, f"frame {step.position + 1}, at {time_s:.3f} s") from error
        for step, computed in zip(batch, is_computed, strict=True):
            if computed:  # as the first frame always is
                last = next(predictions) if stays_on_gpu else next(predictions).on_cpu()
            yield step.with_prediction(last)


def submitted(
    inputs: Iterable[ModelInput], plan: VideoPlan, overrides: SceneOverrides, keep_latent: bool
) -> Iterator[tuple[list[ModelInput], list[bool], Callable[[], list[Prediction]]]]:
    """Start each batch. Yields it, which of its frames the model computes, and a function that waits for those."""
    size = plan.height, plan.width
    for number, batch in enumerate(batches(inputs, overrides, plan.segment_frames, size)):
        upscaler, is_computed = overrides.at(batch[0].frame).upscaler, [not step.repeated for step in batch]
        is_computed[0] |= number == 0 or is_resume_point(batch[0], plan.segment_frames)
        requests = [request_of(step, upscaler, keep_latent) for step in compress(batch, is_computed)]
        yield batch, is_computed, upscaler.submit_batch(requests, size)


def batches(
    inputs: Iterable[ModelInput], overrides: SceneOverrides, segment_frames: int, size: tuple[int, int]
) -> Iterator[list[ModelInput]]:
    """Group frames that have the same settings, as many as the model takes at once for outputs of `size`."""
    batch: list[ModelInput] = []
    for step in inputs:
        upscaler = overrides.at(step.frame).upscaler
        if batch and (settings_of(batch[0]) != settings_of(step) or is_resume_point(step, segment_frames)):
            yield batch
            batch = []
        batch.append(step)
        if upscaler.workers.count > 1 or len(batch) >= upscaler.scheduler.workload_for(*size).batch:
            yield batch
            batch = []
    if batch:
        yield batch


def settings_of(step: ModelInput) -> tuple[object, ...]:
    return step.frame.settings_index, step.frame.damage


def is_resume_point(step: ModelInput, segment_frames: int) -> bool:
    """Return whether a resumed job may start here. Then every run starts a batch here and computes this frame."""
    return step.position % segment_frames in (0, segment_frames - WARMUP_FRAMES)


def request_of(step: ModelInput, upscaler: Upscaler, keep_latent: bool = False) -> Request:
    embedding = None if upscaler.prompter is None else step.embedding  # a scene's own prompt replaces its tags
    decodes_later = keep_latent and upscaler.blends_latent
    return Request(
        step.frame.image, step.color_stats, embedding, step.start, keep_latent, not decodes_later, step.plain
    )
