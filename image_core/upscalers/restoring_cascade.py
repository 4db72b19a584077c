"""Run a cascade on the restoration network: the one-step generator starts from the restored image at twice the size."""

import copy
from typing import Any

from torch import Tensor

from image_core.backends.bicubic import upsample
from image_core.compact.upscaler import CompactUpscaler
from image_core.controls import given_controls
from image_core.images import ImageArray
from image_core.options import UpscaleOptions
from image_core.upscalers.cascade import CascadeUpscaler
from image_core.upscalers.interface import Batch, Request, Size
from image_core.upscalers.tensors import Sources, on_device

LEAST_SHARE = 0.2


class RestoringCascade(CascadeUpscaler):
    """Upscale with a bundle that holds a compact model with its controls, and a generator."""

    shimmers = True

    def __init__(self, compact: CompactUpscaler, *arguments: Any, **settings: Any) -> None:
        super().__init__(compact.doubler, *arguments, **settings)
        self.compact, self.estimator = compact, compact.estimator

    @property
    def first_stage(self) -> CompactUpscaler:
        """Return the compact model, with the controls of the options and no other setting."""
        model = copy.copy(self.compact)
        controls: dict[str, Any] = given_controls(self.options)
        model.options, model.estimator = UpscaleOptions(2, **controls), self.estimator
        return model

    def start_image(self, image: ImageArray, size: Size) -> ImageArray:
        return self.first_stage.predict([Request(image)], first_size(image.shape[:2], size))[0].array()

    def start_of(self, images: Sources, upsampled: Tensor) -> Tensor:  # noqa: ARG002
        return upsampled

    def share_at(self, factor: float) -> float:
        """Keep less below x4: the start is then sharper than those of the training, and would be overdone."""
        return min(1.0, max(LEAST_SHARE, factor / 2 - 1))

    def protection(self, batch: Batch, images: Sources, upsampled: Tensor) -> tuple[Tensor | None, Tensor]:
        """Take small text and faces from the source or from `Request.plain`, since the first stage redraws them."""
        plain = [one.image if one.start is None else one.plain for one in batch.requests]
        known = [image for image in plain if image is not None]
        reference = upsample(on_device(known, self.device), batch.size) if known else upsampled
        return super().protection(batch, images, reference)


def first_size(source: tuple[int, ...], output: Size) -> Size:
    """Return the size of the first stage's result: twice the source's, or the output's if that is smaller."""
    return min(2 * source[0], output[0]), min(2 * source[1], output[1])
