"""Resize images, or leave them as they are, without a model.

For comparisons, and to measure everything around the model.
"""

from collections.abc import Callable, Sequence
from typing import cast

import cv2
import torch
from torch import Tensor

from image_core.color import ColorStats
from image_core.device.attempts import Attempts
from image_core.device.memory import Size, Workload
from image_core.device.precision import check_result
from image_core.device.workers import WorkerLayout
from image_core.drafts import AnyImage, Draft
from image_core.images import ImageArray
from image_core.options import UpscaleOptions
from image_core.upscaler import Upscaler


class PlainResize(Upscaler):
    """Replace an upscaler without a model; scale 1 returns images as they are."""

    identity = former_identity = "plain resize"
    does_without_unet = False

    def __init__(self, scale: float = 1.0) -> None:
        Attempts.__init__(self, torch.device("cpu"), UpscaleOptions(scale), bytes_per_pixel=1)

    @property
    def parts(self) -> tuple[()]:
        """Return no networks."""
        return ()

    def layout_for(self, height: int, width: int, threads: int | None = None) -> WorkerLayout:  # noqa: ARG002
        """Return one worker, which resizes."""
        return WorkerLayout(1, threads or 1)

    def workload_for(self, height: int, width: int) -> Workload:  # noqa: ARG002 - the same at every size
        """Return the workload of one frame at a time."""
        return Workload(1, None)

    def draft_batch(
        self,
        images: Sequence[ImageArray],
        size: Size,
        tones: Sequence[ColorStats] | None,
        revisable: bool,
        embeddings: Sequence[Tensor] | None,
        load: Workload,  # noqa: ARG002
        starts: Sequence[AnyImage] | None = None,
        check: Callable[[Tensor], None] = check_result,  # noqa: ARG002 - whole levels are finite
    ) -> list[Draft]:
        """Return drafts without prompts or a latent to revise. Raises ValueError for those."""
        if tones or revisable or embeddings:
            raise ValueError("a plain resize has no colour fix, latent or text; use temporal pixel or off")
        return [
            Draft(image if image.shape[:2] == size else cv2.resize(image, size[::-1], interpolation=cv2.INTER_CUBIC))
            for image in cast(Sequence[ImageArray], starts or images)
        ]
