"""Reduce flicker: choose the blend for a model, and apply it from frame to frame."""

from collections.abc import Callable, Iterable, Iterator
from typing import Protocol

from image_core.images import AnyImage
from image_core.upscalers.interface import Upscaler
from osediff_video.options import VideoOptions
from osediff_video.temporal.model_input import Predicted
from osediff_video.temporal.pixel_blend import LimitedBlend, PixelBlend, State, StillBlend, rounded
from osediff_video.types import Frame


class Blend(Protocol):
    def begin(self, step: Predicted) -> State:
        """Return the state at the first frame of a scene."""

    def carry(self, state: State, step: Predicted) -> State:
        """Return the state after a frame with optical flow."""


def choose_blend(options: VideoOptions, upscaler: Upscaler) -> Blend:
    """Return the blend for a `--temporal` other than off."""
    pixel = PixelBlend.of(options.temporal_strength, upscaler.generative)
    if options.temporal != "latent":
        if upscaler.shimmers:
            return StillBlend(options.temporal_strength)
        return pixel if upscaler.blend_limit is None else LimitedBlend(options.temporal_strength, upscaler.blend_limit)
    from osediff_video.temporal.latent_blend import latent_blend  # imports torch

    return latent_blend(options.temporal_strength, pixel, upscaler)


def blend_frames(
    steps: Iterable[Predicted], blend_for: Callable[[Frame], Blend]
) -> Iterator[tuple[Predicted, AnyImage]]:
    """Blend the outputs in order."""
    state: State | None = None
    for step in steps:
        state = next_state(state, step, blend_for(step.frame))
        yield step, rounded(state.image, step.prediction.image)


def next_state(state: State | None, step: Predicted, blend: Blend) -> State:
    """Return the next state. A repeated frame keeps it bit for bit; a scene change resets it."""
    if state is not None and step.repeated:
        return state
    if state is None or step.motion is None:
        return blend.begin(step)
    return blend.carry(state, step)
