"""Run a generator that was trained to start from the restored picture, as `lite` was. Imports no torch."""

from dataclasses import replace
from typing import Any

from image_core.arrays.placement import gather
from image_core.images import ImageArray, factor_between, peak
from image_core.options.controls import CALIBRATIONS, given_controls
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.arrays import pull_back, quantize, upsample
from image_core.upscalers.compact import CompactUpscaler
from image_core.upscalers.interface import Request, Size, Upscaler
from image_core.upscalers.restored import RestoredUpscaler, strip_restoration_options
from image_core.upscalers.traits import BlendProfile

LEAST_SHARE = 0.2

SHARP_SHARE = 0.6
FULL_DEBLUR = 0.2
"""In a sharp video, what is soft is out of focus, which the generator cannot tell from a small part of the frame. So it
counts with this share, and fully from this `deblur` on."""


class Cascade(RestoredUpscaler):
    """Replace the restored picture by the generator's result."""

    is_cascade = True
    calibration = CALIBRATIONS["x4"]
    blend = BlendProfile(chroma=False, holds_still=True)

    def __init__(self, compact: CompactUpscaler, model: Upscaler, options: UpscaleOptions) -> None:
        super().__init__(compact, model, options)
        self.is_pinned = compact.is_pinned
        self.carries_detail = not compact.is_pinned  # both networks have learned to work on every frame together
        self.can_skip_unet = model.can_skip_unet
        self.spec = model.spec
        self.default_color_fix = model.default_color_fix

    def choose_restoration_options(self) -> UpscaleOptions:
        controls: dict[str, Any] = given_controls(self.options)
        return UpscaleOptions(2, **controls)

    def choose_model_options(self, options: UpscaleOptions) -> UpscaleOptions:
        stripped = strip_restoration_options(options)
        return replace(stripped, adaptive=options.adaptive, keep_tones=options.keep_tones)

    def make_model_request(self, request: Request, size: Size) -> Request:
        if not request.is_video:
            return request
        return replace(request, generator_share=self.choose_video_share(factor_between(request.image.shape, size)))

    def combine(self, request: Request, drawn: ImageArray) -> ImageArray:
        """Apply the strength to an image. A video gets it after its temporal stages, from the stage `Strength`."""
        if request.is_video or self.options.base_strength == 1:
            return drawn
        image, source = gather(drawn, request.image)
        size = image.shape[0], image.shape[1]
        result = upsample(image, size)
        pull_back(result, upsample(source, size), 1 - self.options.base_strength)
        return quantize(result, peak(image))

    def choose_video_share(self, factor: float) -> float:
        """Return how much of the generator's change to the start is kept."""
        # below x4 the start is sharper than those of the training, and would be overdone
        share = min(1, max(LEAST_SHARE, factor / 2 - 1))
        keeps_grain = (self.defaults or {}).get("denoise") == 0  # such a generator has learned no perceptual loss
        if keeps_grain or self.is_pinned:
            return share
        softness = min(1, given_controls(self.options).get("deblur", 0) / FULL_DEBLUR)
        return share * (SHARP_SHARE + (1 - SHARP_SHARE) * softness)
