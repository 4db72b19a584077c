"""Resize with Lanczos and restore nothing: `--model none`. Needs no torch."""

from collections.abc import Callable

from image_core.arrays.expression import read_plane
from image_core.arrays.filters import make_lanczos_filter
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
    height, width = image.shape[:2]
    filters = make_lanczos_filter(height, size[0], 1), make_lanczos_filter(width, size[1], 3)
    return read_plane(image.reshape(height, -1), *filters).compute(8 * image.itemsize).reshape(*size, 3)


def load(spec: LoadSpec) -> Upscaler:
    return Lanczos(spec.options, spec.report)
