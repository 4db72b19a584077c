"""Run any model on a partly restored source and add only its fine detail, as `best` does. Imports no torch."""

from dataclasses import replace
from typing import Any, cast

from image_core.arrays.placement import get_device, move, to_host
from image_core.arrays.steps import run_step
from image_core.images import ImageArray, with_depth
from image_core.networks.local_strength.structure import find_remaining_noise, weigh_noise
from image_core.options.controls import given_controls
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.added_detail import add_detail, make_guide, weigh_detail
from image_core.upscalers.arrays import restore_tones
from image_core.upscalers.compact import CompactUpscaler
from image_core.upscalers.faint_texture import find_texture_of_images
from image_core.upscalers.interface import Request, Size, Upscaler
from image_core.upscalers.restored import RestoredUpscaler, strip_restoration_options
from image_core.upscalers.traits import BlendProfile


class AddedDetail(RestoredUpscaler):
    """Add the fine detail of a model's result to the restored picture."""

    blend = BlendProfile(chroma=False)

    def __init__(self, compact: CompactUpscaler, model: Upscaler, options: UpscaleOptions) -> None:
        super().__init__(compact, model, options)
        self.identity += f" after{compact.identity.removeprefix(compact.name)}"

    def choose_restoration_options(self) -> UpscaleOptions:
        own: dict[str, Any] = given_controls(self.options) | {"color_fix": self.color_fix}
        return replace(self.compact.options, **own)

    def choose_model_options(self, options: UpscaleOptions) -> UpscaleOptions:
        return strip_restoration_options(options)

    def make_model_request(self, request: Request, size: Size) -> Request:
        start = move(request.start, self.model.find_array_device(size))
        guide = make_guide(request.image, start, weigh_noise(request.noise))
        return replace(request, image=guide, start=None, deep=True, noise=0.0)

    def combine(self, request: Request, drawn: ImageArray) -> ImageArray:
        """Return the start with the detail of the model's result. Controls that are still at auto count as 0."""
        source = request.image
        start = cast(ImageArray, request.start)
        device = get_device(drawn)
        weights = weigh_detail(source, drawn.shape[:2], self.options, request.is_multi_frame, request.regions, device)
        if request.is_multi_frame:
            denoise = given_controls(self.options).get("denoise", 0)
            texture = run_step(get_device(start), find_texture_of_images, source, start, denoise)
            weights = weights._replace(texture=texture)
        if noisiness := weigh_noise(request.noise):
            weight = weights.weight * (1 - move(find_remaining_noise(source, start, request.noise), device))
            weights = weights._replace(weight=weight, plain=weights.plain * (1 - noisiness))
        combined = add_detail(start, drawn, source, weights, request.regions)
        combined = combined if request.deep else with_depth(to_host(combined), source.dtype)
        return restore_tones(combined, source) if self.options.keep_tones else combined
