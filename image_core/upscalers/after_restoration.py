"""Run any model after a compact one, whose restored picture stays the base of the result: `--prefilter lite-x2`."""

import copy
from collections.abc import Sequence
from dataclasses import replace
from typing import Any

import numpy as np

from image_core.backends.kernel.detectors import faces_in, text_in
from image_core.backends.kernel.resampling import stretched
from image_core.compact.upscaler import CompactUpscaler
from image_core.controls import Controls, given_controls
from image_core.images import ImageArray, factor_between, luma_of, resize_bicubic, white_of, with_depth
from image_core.local_strength.settings import CELL_PX
from image_core.options import UpscaleOptions
from image_core.plane_fixes import degradation
from image_core.upscalers.arrays import with_tones_of
from image_core.upscalers.detail import Detail, guide
from image_core.upscalers.interface import Batch, Prediction, Request, Size, Upscaler


def model_options(options: UpscaleOptions) -> UpscaleOptions:
    """Return the options without those that set the restoration, or how the two results are combined."""
    controls: dict[str, Any] = dict.fromkeys(Controls._fields, "auto")
    return replace(options, strength=1.0, adaptive=False, keep_tones=False, prefilter=None, **controls)


class AfterRestoration(Upscaler):
    """Restore an image, and add the detail that `model` draws. A video runs the same steps as stages."""

    is_recurrent = guarded = follows_restoration = True

    def __init__(self, compact: CompactUpscaler, model: Upscaler, options: UpscaleOptions) -> None:
        identity = f"{model.identity} after{compact.identity.removeprefix(compact.name)}"
        super().__init__(options, model.planner, model.name, identity, model.report)
        self.compact, self.model, self.uses_torch = compact, model, compact.uses_torch or model.uses_torch
        self.controls, self.defaults, self.estimator = compact.controls, compact.defaults, compact.estimator
        for name in (
            "workers",
            "kernel",
            "provider",
            "has_latent",
            "generative",
            "prompter",
            "grain",
            "carries_detail",
        ):
            setattr(self, name, getattr(model, name))

    def with_options(self, options: UpscaleOptions) -> Upscaler:
        other = super().with_options(options)
        vars(other)["model"] = self.model.with_options(model_options(options))
        return other

    @property
    def networks(self) -> Sequence[tuple[str, object]]:
        return self.model.networks

    @property
    def first_stage(self) -> CompactUpscaler:
        """Return the compact model with the options that concern it. Colours are its low frequencies."""
        model = copy.copy(self.compact)
        own: dict[str, Any] = {**given_controls(self.options), "color_fix": self.color_fix}
        model.options, model.estimator = replace(model.options, **own), self.estimator
        return model

    def detail_for(self, source: ImageArray, size: Size, is_image: bool = False) -> Detail:
        """Return how much of the model an image gets. Controls that are still at auto count as 0."""
        (height, width), strength = source.shape[:2], self.options.strength
        padded = height + -height % CELL_PX, width + -width % CELL_PX
        text, faces = (stretched(find(source), padded)[:height, :width] for find in (text_in, faces_in))
        luma, weight = luma_of(source) * (255 / white_of(source)), strength * (1 - np.maximum(text, faces))
        if self.options.adaptive:
            weight *= degradation(luma)
        controls = Controls(**given_controls(self.options))
        return Detail.of(luma, weight, strength * text, controls, factor_between(source.shape, size), is_image)

    def restored(self, image: ImageArray, size: Size) -> tuple[ImageArray, ImageArray, Detail]:
        """Return a single image restored at `size` in 16 bits, the model's input, and the share of the model."""
        chosen = self.for_damage(self.first_stage.damage_of(image), is_image=True)
        base = chosen.first_stage.predict([Request(with_depth(image, np.uint16))], size)[0].array()
        return base, guide(image, resize_bicubic(base, *image.shape[:2])), chosen.detail_for(image, size, True)

    def forward(self, batch: Batch) -> list[Prediction]:
        model, predictions = copy.copy(self.model), []
        model.progress = self.progress
        for request in batch.requests:
            base, shown, detail = self.restored(request.image, batch.size)
            drawn = model.forward(replace(batch, requests=[replace(request, image=shown)]))[0].array()
            channels = (image.transpose(2, 0, 1) for image in (base, drawn, with_depth(request.image, np.uint16)))
            result: Any = np.dstack(list(map(detail.added, *channels)))
            result = result if request.deep else with_depth(result, request.image.dtype)
            predictions.append(Prediction(with_tones_of(request.image, result) if self.options.keep_tones else result))
        return predictions
