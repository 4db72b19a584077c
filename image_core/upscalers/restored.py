"""Run a detail model after the compact network has restored the picture. Imports no torch.

In a cascade, such as `lite`, the generator is trained to start from the restored picture, and its result replaces that.
Any other model, as in `best`, gets a partly restored source, and only its fine detail is added.
"""

import copy
from dataclasses import replace
from functools import partial
from typing import Any, Self, cast

import numpy as np

from image_core.compact.upscaler import CompactUpscaler
from image_core.controls import Controls, given_controls
from image_core.engines.interface import Networks, Previous
from image_core.images import ImageArray, factor_between, with_depth
from image_core.local_strength.structure import find_remaining_noise, weigh_noise
from image_core.options import UpscaleOptions
from image_core.upscalers.added_detail import add_detail, make_guide, weigh_detail
from image_core.upscalers.arrays import restore_tones
from image_core.upscalers.contours import find_texture, keep_contours, read_lumas
from image_core.upscalers.interface import Batch, BlendProfile, Prediction, Request, Size, Upscaler
from image_core.upscalers.one_step import OneStepUpscaler

LEAST_SHARE = 0.2

OF_THE_MODEL = (
    "workers", "kernel", "provider", "has_latent", "reads_clips", "generative", "prompter", "grain", "carries_detail",
)  # fmt: skip


def strip_restoration_options(options: UpscaleOptions) -> UpscaleOptions:
    """Return the options without those that set the restoration, or how the two results are combined."""
    controls: dict[str, Any] = dict.fromkeys(Controls._fields, "auto")
    return replace(options, strength=1.0, adaptive=False, keep_tones=False, prefilter=None, **controls)


class RestoredUpscaler(Upscaler):
    """Restore an image with `compact`, unless its request has a start, and run `model` on that."""

    guarded = True
    has_first_stage = True

    def __init__(self, compact: CompactUpscaler, model: Upscaler, options: UpscaleOptions, is_cascade: bool) -> None:
        after = "" if is_cascade else f" after{compact.identity.removeprefix(compact.name)}"
        super().__init__(options, model.planner, model.name, model.identity + after, model.report)
        vars(self).update({name: getattr(model, name) for name in OF_THE_MODEL})
        self.compact, self.model, self.is_cascade = compact, model, is_cascade
        self.controls, self.defaults, self.estimator = compact.controls, compact.defaults, compact.estimator
        self.uses_torch, self.runtime = compact.uses_torch or model.uses_torch, compact.runtime
        self.has_fidelity = model.has_fidelity
        self.blend = BlendProfile(chroma=False, holds_still=is_cascade)
        if is_cascade:
            self.is_pinned = compact.is_pinned
            self.carries_detail = not compact.is_pinned  # both networks have learned to work on every frame together
            self.can_skip_unet, self.spec = model.can_skip_unet, model.spec
            self.default_color_fix = model.default_color_fix

    generator = property(lambda self: self.model.generator, lambda self, new: setattr(self.model, "generator", new))
    embedding = property(lambda self: self.model.embedding)

    def with_options(self, options: UpscaleOptions) -> Upscaler:
        other, own = super().with_options(options), strip_restoration_options(options)
        if self.is_cascade:
            own = replace(own, strength=options.strength, adaptive=options.adaptive, keep_tones=options.keep_tones)
        vars(other)["model"] = self.model.with_options(replace(own, prefilter=self.model.options.prefilter))
        return other

    @property
    def networks(self) -> Networks:
        return self.model.networks

    @property
    def computes_regions(self) -> bool:
        return self.model.computes_regions and not self.adjusts_output

    @property
    def first_stage(self) -> CompactUpscaler:
        """Return the compact model with the options that concern it."""
        model = copy.copy(self.compact)
        own: Any = given_controls(self.options) | {"color_fix": "auto" if self.is_cascade else self.color_fix}
        model.options = replace(UpscaleOptions(2) if self.is_cascade else model.options, **own)
        model.estimator = self.estimator
        return model

    def restore(self, request: Request, size: Size) -> tuple[Self, Request]:
        """Return the request with a start, and this model with the controls that made it."""
        if request.start is not None:
            return self, request
        image = request.image
        found = self.first_stage.find_damage(image)
        model = self.for_damage(found, is_image=True)
        source = Request(with_depth(image, np.uint16))
        (start,) = model.first_stage.predict([source], get_start_size(image.shape, size))
        noise = found.denoise if found and model.first_stage.restores else 0.0
        return model, replace(request, start=start.image, noise=noise)

    def make_model_request(self, request: Request, size: Size) -> Request:
        """Return what the detail model gets for a request with a start."""
        if not self.is_cascade:
            guide = make_guide(request.image, cast(ImageArray, request.start), weigh_noise(request.noise))
            return replace(request, image=guide, start=None, deep=True, noise=0.0)
        keeps_grain = (self.defaults or {}).get("denoise") == 0  # such a generator has learned no perceptual loss
        if request.is_multi_frame and not (keeps_grain or self.is_pinned):
            denoise = given_controls(self.options).get("denoise", 0)
            request = replace(
                request, mix=partial(keep_contours, request.image, cast(ImageArray, request.start), denoise)
            )
        # below x4 the start is sharper than those of the training, and would be overdone
        return replace(request, share=min(1.0, max(LEAST_SHARE, factor_between(request.image.shape, size) / 2 - 1)))

    def prepare(self, request: Request, size: Size) -> Request:
        if request.start is None:  # the compact network has to run first
            return request
        return replace(request, prepared=self.model.prepare(self.make_model_request(request, size), size))

    def forward(self, batch: Batch) -> list[Prediction]:
        model, restored = copy.copy(self.model), [self.restore(request, batch.size) for request in batch.requests]
        model.progress = self.progress
        requests = [request.prepared or self.make_model_request(request, batch.size) for _, request in restored]
        predictions = model.forward(replace(batch, requests=requests))
        if self.is_cascade:
            return predictions
        pairs = zip(restored, map(Prediction.download, predictions), strict=True)
        return [Prediction.defer(request, partial(own.add_prediction, request, one)) for (own, request), one in pairs]

    def add_prediction(self, request: Request, drawn: Prediction) -> Prediction:
        """Add the detail of the model's result to the start. Controls that are still at auto count as 0."""
        drawn = drawn.complete()
        if drawn.decode is not None:
            return replace(drawn, decode=partial(self.decode_and_add, request, drawn))
        image, size = request.image, (len(drawn.image), drawn.image.shape[1])
        weights = weigh_detail(image, size, self.options, request.is_multi_frame, request.regions)
        start = cast(ImageArray, request.start)
        if request.is_multi_frame:
            texture = find_texture(*read_lumas(image, start), given_controls(self.options).get("denoise", 0))
            weights = weights._replace(texture=texture)
        if noisiness := weigh_noise(request.noise):
            weight = weights.weight * (1 - find_remaining_noise(image, start, request.noise))
            weights = weights._replace(weight=weight, plain=weights.plain * (1 - noisiness))
        result = add_detail(start, drawn.array(), image, weights, request.regions)
        result = result if request.deep else with_depth(result, image.dtype)
        return replace(drawn, image=restore_tones(result, image) if self.options.keep_tones else result)

    def decode_and_add(self, request: Request, drawn: Prediction, previous: Previous | None) -> Prediction:
        assert drawn.decode is not None
        return self.add_prediction(request, drawn.decode(previous))


def get_first_stage(model: Upscaler) -> CompactUpscaler | None:
    """Return the compact model that restores a video for a model, if it has one."""
    if isinstance(model, RestoredUpscaler):
        return model.first_stage
    return model if isinstance(model, CompactUpscaler) else None


def find_one_step(upscaler: Upscaler, feature: str) -> OneStepUpscaler:
    """Return the one-step generator within a model. Raises CheckpointError naming the feature."""
    model = upscaler.require_latent(feature)
    return cast(OneStepUpscaler, model.model if isinstance(model, RestoredUpscaler) else model)


def get_start_size(source: tuple[int, ...], output: Size) -> Size:
    """Return the size of the restored picture: twice the source's, or the output's if that is smaller."""
    return min(2 * source[0], output[0]), min(2 * source[1], output[1])
