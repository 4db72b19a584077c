"""Give frames to the model: to workers one by one on a CPU, in batches on a device. Drafts come out in order."""

import itertools
from collections import deque
from collections.abc import Callable, Iterable, Iterator

from image_core.device.scheduler import Pending
from image_core.errors import NotFiniteError
from image_core.upscaler import Prediction, Request, Upscaler
from osediff_video.plan import VideoPlan
from osediff_video.prefetch import buffered
from osediff_video.restorers.queues import QUEUE_BYTES
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.temporal.blend import WARMUP_FRAMES
from osediff_video.temporal.steps import ModelInput, Predicted

BLEND_BYTES = 200
"""What the blend takes on a device for a pixel of the output: sixteen images of three float32, and some planes."""


def upscale_steps(
    related: Iterable[ModelInput], plan: VideoPlan, overrides: SceneOverrides, keep_latent: bool
) -> Iterator[Predicted]:
    """Put the model's draft into every step, in order; duplicate frames are not recomputed."""
    several = overrides.usual.upscaler.workers.count > 1
    return (by_workers if several else by_batches)(related, plan, overrides, keep_latent)


def request_of(step: ModelInput, upscaler: Upscaler, keep_latent: bool = False) -> Request:
    embedding = None if upscaler.prompter is None else step.embedding  # a scene's own prompt replaces its tags
    return Request(step.frame.image, step.color_stats, embedding, step.start, keep_latent)


def by_workers(
    related: Iterable[ModelInput], plan: VideoPlan, overrides: SceneOverrides, keep_latent: bool
) -> Iterator[Predicted]:
    """Let each worker take the next frame when it is done with one, while finished ones are read in order."""
    size, held, last = (plan.height, plan.width), deque[tuple[ModelInput, Pending[Prediction]]](), None
    for step in related:
        upscaler = overrides.at(step.frame).upscaler
        if last is None or not step.same or computes_anew(step, plan):
            last = upscaler.submit(request_of(step, upscaler, keep_latent), size)
        held.append((step, last))
        # a worker that is done has one more to begin with; more would only take memory
        most = upscaler.workers.count + min(upscaler.workers.count, QUEUE_BYTES // (3 * size[0] * size[1]))
        while held and (len(held) > most or held[0][1].is_done()):
            yield with_prediction(*held.popleft(), plan)
    while held:
        yield with_prediction(*held.popleft(), plan)


def with_prediction(step: ModelInput, pending: Pending[Prediction], plan: VideoPlan) -> Predicted:
    try:
        return step.with_prediction(pending.result())
    except NotFiniteError as error:
        raise named(error, step, plan) from error


def named(error: NotFiniteError, step: ModelInput, plan: VideoPlan) -> NotFiniteError:
    """Return the error with the frame that it is about."""
    time_s = float(step.frame.pts * plan.info.time_base)
    return NotFiniteError(error.index, f"frame {step.position + 1}, at {time_s:.3f} s")


def computes_anew(step: ModelInput, plan: VideoPlan) -> bool:
    """Tell whether a resumed job may begin here: then every job computes the frame, or they would differ."""
    return step.position % plan.segment_frames in (0, plan.segment_frames - WARMUP_FRAMES)


def by_batches(
    related: Iterable[ModelInput], plan: VideoPlan, overrides: SceneOverrides, keep_latent: bool
) -> Iterator[Predicted]:
    """Give frames to the model in batches; on a device one begins before the last is waited for."""
    upscaler = overrides.usual.upscaler
    in_flight = 0 if upscaler.device_type == "cpu" else 1
    stays = in_flight and upscaler.planner.has_beside(plan.height * plan.width * BLEND_BYTES)
    last: Prediction | None = None
    for batch, is_fresh, wait in buffered(begun(related, plan, overrides, keep_latent), in_flight):
        try:
            drafts = iter(wait())
        except NotFiniteError as error:
            raise named(error, list(itertools.compress(batch, is_fresh))[error.index], plan) from error
        for step, computed in zip(batch, is_fresh, strict=True):
            if computed:
                last = next(drafts) if stays else next(drafts).on_cpu()
            assert last is not None
            yield step.with_prediction(last)


def begun(
    related: Iterable[ModelInput], plan: VideoPlan, overrides: SceneOverrides, keep_latent: bool
) -> Iterator[tuple[list[ModelInput], list[bool], Callable[[], list[Prediction]]]]:
    """Yield batches as the model begins them: the steps, which of them it computes, and what waits for their drafts."""
    size, is_first = (plan.height, plan.width), True
    for batch in batches(related, overrides, plan.segment_frames, size):
        upscaler = overrides.at(batch[0].frame).upscaler
        anew, is_first = is_first or computes_anew(batch[0], plan), False
        is_fresh = [not step.same or (anew and number == 0) for number, step in enumerate(batch)]
        fresh = list(itertools.compress(batch, is_fresh))
        yield batch, is_fresh, upscaler.submit_batch([request_of(step, upscaler, keep_latent) for step in fresh], size)


def batches(
    related: Iterable[ModelInput], overrides: SceneOverrides, segment_frames: int, size: tuple[int, int]
) -> Iterator[list[ModelInput]]:
    """Group steps as the upscaler's workload for outputs of `size` has it. All of a group are treated alike.

    The same frames meet in a batch wherever reading began: none spans the start of a segment or of its warm-up.
    """
    held: list[ModelInput] = []
    for step in related:
        place = step.position % segment_frames
        most = overrides.at(step.frame).upscaler.scheduler.workload_for(*size).batch
        full = len(held) >= most or (held and held[0].frame.settings_index != step.frame.settings_index)
        if held and (full or place in (0, segment_frames - WARMUP_FRAMES)):
            yield held
            held = []
        held.append(step)
    if held:
        yield held
