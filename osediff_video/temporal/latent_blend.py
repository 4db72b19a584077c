"""Blend inside the model, for `--temporal latent`: each kind of one-step model in its own way."""

from dataclasses import dataclass, replace
from functools import partial
from typing import cast

import numpy as np

from image_core.backends.bicubic import resize_on_device
from image_core.images import AnyValues, resize_bicubic, white_of
from image_core.upscalers.cascade import CascadeUpscaler, Previous
from image_core.upscalers.interface import Prediction, Upscaler
from image_core.upscalers.one_step import OneStepUpscaler
from image_core.upscalers.stable_diffusion import StableDiffusionUpscaler
from osediff_video.temporal.feature_warp import mixed_features
from osediff_video.temporal.flow import resize_motion
from osediff_video.temporal.hold import held_to_known
from osediff_video.temporal.model_input import Predicted
from osediff_video.temporal.pixel_blend import PixelBlend, State, motion_at, rounded, values_of


@dataclass(frozen=True)
class LatentBlend:
    """Bring the result of the pixel blend into the clean latent and decode it from there.

    z + E(blend) - E(D(z)): the difference takes the error of the round trip through the latent out of the sum, or it
    would grow from frame to frame. Warping the latent itself blurs, since a latent position is eight pixels wide.
    The idea is that of Upscale-A-Video, https://arxiv.org/abs/2312.06640, section 3.3, at the accuracy of pixels.
    """

    pixel: PixelBlend
    upscaler: OneStepUpscaler

    def begin(self, step: Predicted) -> State:
        return State(values_of(step), guide_of(step))

    def carry(self, state: State, step: Predicted) -> State:
        motion = motion_at(step)
        assert state.guide is not None
        blended = self.pixel.mixed(values_of(step), state.image, motion)
        guide = guide_of(step)
        if self.upscaler.generator.autoencoder.decoder_sees_image:
            guide = self.pixel.mixed(guide, state.guide, motion)  # or what flickers in it comes back
        return State(self.upscaler.revise(step.prediction, blended, guide, step.color_stats), guide)


@dataclass(frozen=True)
class LearntLatentBlend:
    """Mix the latent of the warped previous output into the clean latent, and decode once. A cascade is trained so."""

    strength: float
    upscaler: CascadeUpscaler

    def begin(self, step: Predicted) -> State:
        return State(values_of(decoded(step, self.upscaler)))

    def carry(self, state: State, step: Predicted) -> State:
        assert step.motion is not None
        previous = PixelBlend(1, 1).carry(state, step).image, np.float32(self.strength) * step.motion.confidence
        return State(values_of(decoded(step, self.upscaler, previous)))


@dataclass(frozen=True)
class FeatureBlend:
    """Blend the features of Stable Diffusion's decoder at full size, finish decoding, and blend the pixels.

    The layers that follow restore the contrast which averaging takes, so this costs less sharpness than a firmer pixel
    blend. Coarser features, and the latent itself, are blurred by the warp. weight: of the previous features.
    """

    weight: float
    pixel: PixelBlend
    upscaler: StableDiffusionUpscaler

    def begin(self, step: Predicted) -> State:
        return replace(self.pixel.begin(decoded(step, self.upscaler)), features=step.prediction.latent)

    def carry(self, state: State, step: Predicted) -> State:
        if step.prediction.is_decoded or state.features is None:  # this frame or the last was made in tiles
            return replace(self.pixel.carry(state, decoded(step, self.upscaler)), features=step.prediction.latent)
        assert step.motion is not None
        motion, device = resize_motion(step.motion, *step.prediction.image.shape[:2]), self.upscaler.device
        mix = partial(mixed_features, previous=state.features, motion=motion, weight=self.weight, device=device)
        values, features = self.upscaler.decode_features(step.prediction, step.color_stats, mix)
        return replace(self.pixel.carry(state, with_values(step, values)), features=features)


def latent_blend(
    strength: float, pixel: PixelBlend, upscaler: Upscaler
) -> LatentBlend | LearntLatentBlend | FeatureBlend:
    model = OneStepUpscaler.of(upscaler, "--temporal latent")
    if isinstance(model, StableDiffusionUpscaler):
        return FeatureBlend(strength * 5 / 7, pixel, model)
    if model.blends_latent:
        return LearntLatentBlend(strength, cast(CascadeUpscaler, model))
    return LatentBlend(pixel, model)


def decoded(step: Predicted, upscaler: Upscaler, previous: Previous | None = None) -> Predicted:
    """Finish a prediction that was made without `decode`; any other is returned as it is. previous: of a cascade."""
    if step.prediction.is_decoded:
        return step
    if isinstance(upscaler, StableDiffusionUpscaler):
        return with_values(step, upscaler.decode_features(step.prediction, step.color_stats)[0])
    cascade = cast(CascadeUpscaler, upscaler.on_tensors())
    return with_values(step, cascade.decode_blended(step.prediction, step.color_stats, previous))


def with_values(step: Predicted, values: AnyValues) -> Predicted:
    return held_to_known(step.with_prediction(Prediction(rounded(values, step.prediction.image))))


def guide_of(step: Predicted) -> AnyValues:
    """Return the upsampled input, in the code values of the prediction."""
    image, source = step.prediction.image, step.prediction.source
    if source is not None:
        return resize_on_device(source[None], *image.shape[:2])[0].permute(1, 2, 0) * (
            white_of(image) / white_of(source)
        )
    return resize_bicubic(step.source, *image.shape[:2]) * np.float32(white_of(image) / white_of(step.frame.image))
