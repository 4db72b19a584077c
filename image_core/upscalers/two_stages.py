"""Define what the cascade on the restoration network does on every backend. Needs no torch."""

import copy
from typing import Any

from image_core.compact.upscaler import CompactUpscaler
from image_core.controls import given_controls
from image_core.images import ImageArray
from image_core.options import UpscaleOptions
from image_core.upscalers.interface import Request, Size, Upscaler

LEAST_SHARE = 0.2


class TwoStages(Upscaler):
    """Start a one-step generator from the image that `compact` has restored at twice the size."""

    has_latent = blends_latent = is_cascade = shimmers = carries_detail = True
    compact: CompactUpscaler

    @property
    def first_stage(self) -> CompactUpscaler:
        """Return the compact model, with the controls of the options and no other setting."""
        model = copy.copy(self.compact)
        controls: dict[str, Any] = given_controls(self.options)
        model.options, model.estimator = UpscaleOptions(2, **controls), self.estimator
        return model

    def start_image(self, image: ImageArray, size: Size) -> ImageArray:
        return self.first_stage.predict([Request(image)], first_size(image.shape[:2], size))[0].array()

    def share_at(self, factor: float) -> float:
        """Keep less below x4: the start is then sharper than those of the training, and would be overdone."""
        return min(1.0, max(LEAST_SHARE, factor / 2 - 1))


def first_size(source: tuple[int, ...], output: Size) -> Size:
    """Return the size of the first stage's result: twice the source's, or the output's if that is smaller."""
    return min(2 * source[0], output[0]), min(2 * source[1], output[1])
