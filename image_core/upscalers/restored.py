"""Run a detail model after the compact network has restored the picture. Imports no torch.

`Cascade` and `AddedDetail` say what the model is given, and how its result is combined with the restored picture.
"""

import copy
from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import Any, NamedTuple, Self, cast

import numpy as np

from image_core.arrays.placement import move
from image_core.device.memory import Workload
from image_core.engines.interface import Networks, Previous
from image_core.images import ImageArray, with_depth
from image_core.options.controls import Controls
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.compact import CompactUpscaler
from image_core.upscalers.interface import Batch, Prediction, Request, Size, Upscaler
from image_core.upscalers.one_step import OneStepUpscaler

RESTORATION_SHARE = 0.3
"""Of the progress of a single image."""


def strip_restoration_options(options: UpscaleOptions) -> UpscaleOptions:
    """Return the options without those that set the restoration, or how the two results are combined."""
    controls: dict[str, Any] = dict.fromkeys(Controls._fields, "auto")
    return replace(options, strength=1.0, adaptive=False, keep_tones=False, prefilter=None, **controls)


class RestoredInputs(NamedTuple):
    """Hold a request with a start, and what the detail model has preprocessed for it."""

    request: Request
    of_model: Any


class RestoredUpscaler(Upscaler):
    """Restore an image with `compact`, unless its request has a start, and run `model` on that. A base class."""

    guarded = True
    has_first_stage = True

    def __init__(self, compact: CompactUpscaler, model: Upscaler, options: UpscaleOptions) -> None:
        super().__init__(options, model.planner, model.name, model.identity, model.report)
        self.compact = compact
        self.controls = compact.controls
        self.defaults = compact.defaults
        self.estimator = compact.estimator
        self.runtime = compact.runtime
        self.uses_torch = compact.uses_torch or model.uses_torch

        self.model = model
        self.workers = model.workers
        self.kernel = model.kernel
        self.provider = model.provider
        self.prompter = model.prompter
        self.has_user_code = model.has_user_code
        self.has_latent = model.has_latent
        self.has_fidelity = model.has_fidelity
        self.reads_clips = model.reads_clips
        self.generative = model.generative
        self.grain = model.grain
        self.carries_detail = model.carries_detail

    def choose_restoration_options(self) -> UpscaleOptions:
        """Return the options of the compact model."""
        raise NotImplementedError

    def choose_model_options(self, options: UpscaleOptions) -> UpscaleOptions:
        """Return those of some options that concern the detail model."""
        raise NotImplementedError

    def make_model_request(self, request: Request, size: Size) -> Request:
        """Return what the detail model gets for a request with a start."""
        raise NotImplementedError

    def combine(self, request: Request, drawn: ImageArray) -> ImageArray:
        """Return the result of a request with a start, from the detail model's."""
        raise NotImplementedError

    generator = property(lambda self: self.model.generator)
    embedding = property(lambda self: self.model.embedding)

    def with_options(self, options: UpscaleOptions) -> Upscaler:
        other = super().with_options(options)
        own = self.choose_model_options(options)
        vars(other)["model"] = self.model.with_options(replace(own, prefilter=self.model.options.prefilter))
        return other

    def with_callbacks(self, report: Callable[[str], None], progress: Callable[[float], None] | None = None) -> Self:
        other = super().with_callbacks(report, progress)
        other.compact = self.compact.with_callbacks(report)
        other.model = self.model.with_callbacks(report)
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
        model.options = self.choose_restoration_options()
        model.estimator = self.estimator
        model.damage_sample = self.damage_sample
        return model

    def restore(self, request: Request, size: Size) -> tuple[Self, Request]:
        """Return the request with a start, and this model with the controls that made it."""
        if request.start is not None:
            return self, request
        image = request.image
        reporter = self.first_stage
        reporter.options = replace(reporter.options, strength=self.options.strength)  # its message names the strength
        found = reporter.find_damage(image)
        model = self.for_damage(found, is_image=True)
        source = Request(with_depth(image, np.uint16))
        compact = model.first_stage
        compact.progress = lambda share: self.progress(RESTORATION_SHARE * share)
        (start,) = compact.predict([source], get_start_size(image.shape, size))
        noise = found.denoise if found and model.first_stage.restores else 0.0
        return model, replace(request, start=move(start.image, self.find_array_device(size)), noise=noise)

    def forward(self, batch: Batch) -> list[Prediction]:
        model, restored = copy.copy(self.model), [self.restore(request, batch.size) for request in batch.requests]
        done = RESTORATION_SHARE if batch.requests[0].start is None else 0.0
        model.progress = lambda share: self.progress(done + (1 - done) * share)
        requests = [self.make_model_request(request, batch.size) for _, request in restored]
        pairs = zip(restored, model.forward(replace(batch, requests=requests)), strict=True)
        return [Prediction(own.combine(request, drawn.download().image)) for (own, request), drawn in pairs]

    @property
    def has_steps(self) -> bool:
        return self.model.has_steps or not self.model.has_latent  # see `OneStepUpscaler.has_steps`

    def preprocess_request(self, request: Request, size: Size, workload: Workload | None = None) -> RestoredInputs:
        """Preprocess a request with a start."""
        return RestoredInputs(
            request, self.model.preprocess_request(self.make_model_request(request, size), size, workload)
        )

    def infer_batch(self, inputs: Sequence[RestoredInputs], size: Size, workload: Workload) -> list[Any]:
        model = self.model.with_callbacks(self.model.report, self.progress)
        return model.infer_batch([one.of_model for one in inputs], size, workload)

    def encode_batch(self, inputs: Sequence[RestoredInputs], size: Size, workload: Workload) -> list[Any] | None:
        model = self.model.with_callbacks(self.model.report, self.progress)
        return model.encode_batch([one.of_model for one in inputs], size, workload)

    def decode_latent(
        self, inputs: RestoredInputs, latent: Any, previous: Previous | None, workload: Workload
    ) -> tuple[Any, Any]:
        return self.model.decode_latent(inputs.of_model, latent, previous, workload)

    def postprocess_output(self, inputs: RestoredInputs, output: Any) -> ImageArray:
        return self.combine(inputs.request, self.model.postprocess_output(inputs.of_model, output))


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
