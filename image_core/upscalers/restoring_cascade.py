"""Run a cascade on the restoration network: the one-step generator starts from the restored image at twice the size."""

from typing import Any

from torch import Tensor

from image_core.backends.bicubic import upsample
from image_core.compact.upscaler import CompactUpscaler
from image_core.upscalers.cascade import CascadeUpscaler
from image_core.upscalers.interface import Batch
from image_core.upscalers.tensors import Sources, on_device
from image_core.upscalers.two_stages import TwoStages


class RestoringCascade(TwoStages, CascadeUpscaler):
    """Upscale with a bundle that holds a compact model with its controls, and a generator."""

    def __init__(self, compact: CompactUpscaler, *arguments: Any, **settings: Any) -> None:
        CascadeUpscaler.__init__(self, compact.doubler, *arguments, **settings)
        self.compact, self.estimator = compact, compact.estimator

    def start_of(self, images: Sources, upsampled: Tensor) -> Tensor:  # noqa: ARG002
        return upsampled

    def protection(self, batch: Batch, images: Sources, upsampled: Tensor) -> tuple[Tensor | None, Tensor]:
        """Take small text and faces from the source or from `Request.plain`, since the first stage redraws them."""
        plain = [one.image if one.start is None else one.plain for one in batch.requests]
        known = [image for image in plain if image is not None]
        reference = upsample(on_device(known, self.device), batch.size) if known else upsampled
        return super().protection(batch, images, reference)
