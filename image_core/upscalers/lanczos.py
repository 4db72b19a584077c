"""Resize with Lanczos and restore nothing: `--model none`. Needs no torch."""

from collections.abc import Callable

import numpy as np
from PIL import Image

from image_core.device.memory import Planner
from image_core.engines.interface import LoadSpec
from image_core.images import ImageArray
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.interface import Batch, Prediction, Size, Upscaler


class Lanczos(Upscaler):
    """Resize RGB images. A video's planes go through a stage of their own, without a conversion."""

    uses_torch = has_detail = False
    has_user_code = False

    def __init__(self, options: UpscaleOptions | None = None, report: Callable[[str], None] = lambda _: None) -> None:
        super().__init__(options or UpscaleOptions(1), Planner("cpu", bytes_per_pixel=1), "none", "Lanczos", report)
        self.planner.most_workers = 1

    def forward(self, batch: Batch) -> list[Prediction]:
        return [Prediction(resize_lanczos(image, batch.size)) for image in batch.images]


def resize_lanczos(image: ImageArray, size: Size) -> ImageArray:
    if image.shape[:2] == size:
        return image
    result = np.empty_like(image, shape=(*size, 3), order="C")
    for channel in range(3):  # Pillow has RGB of 8 bits only
        plane = Image.fromarray(image[..., channel].astype(np.float32)).resize(size[::-1], Image.Resampling.LANCZOS)
        result[..., channel] = np.rint(np.asarray(plane)).clip(0, np.iinfo(image.dtype).max)
    return result


def load(spec: LoadSpec) -> Upscaler:
    return Lanczos(spec.options, spec.report)
