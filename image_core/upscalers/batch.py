"""Hold what one call of a model is given, and what it returns. Imports no torch."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING

from image_core.arrays.color import ColorStats
from image_core.arrays.placement import to_host
from image_core.device.memory import Size, Workload
from image_core.images import ImageArray, Region, peak

if TYPE_CHECKING:
    from torch import Tensor


@dataclass(frozen=True)
class Request:
    """Hold one image to upscale. The requests of a batch have one shape and dtype, and set the same fields.

    color_stats: temporal smoothing for the AdaIN colour fix. embedding: (1, L, D), in place of the model's own prompt.
    start: a larger, restored image, which is upsampled in its place. is_multi_frame: that was made of several frames,
    so small text is taken from it.
    generator_share: how much of a generator's change to the upsampled start is kept.
    regions: only these parts are needed; see `Upscaler.computes_regions`.
    deep: the result may have 16 bits whatever the image has, for a later stage.
    noise: the amount found in a single image that was restored, from 0 to 1.
    is_video: the image is a frame of a video.
    """

    image: ImageArray
    color_stats: ColorStats | None = None
    embedding: "Tensor | None" = None
    start: ImageArray | None = None
    is_multi_frame: bool = False
    regions: tuple[Region, ...] = ()
    deep: bool = False
    generator_share: float = 1.0
    noise: float = 0.0
    is_video: bool = False

    @property
    def white(self) -> int:
        """Return the code value of white in the result."""
        return 65535 if self.deep else peak(self.image)


@dataclass(frozen=True)
class Batch:
    """Hold the requests of one model call."""

    requests: Sequence[Request]
    size: Size
    workload: Workload

    def check(self, images: "Tensor") -> None:
        """Raise NotFiniteError for a tensor with NaN."""
        from image_core.device.transfer import check_result

        check_result(images)

    @property
    def images(self) -> list[ImageArray]:
        return [request.image for request in self.requests]

    @property
    def white(self) -> int:
        """Return the code value of white in the results."""
        return self.requests[0].white

    @property
    def color_stats(self) -> list[ColorStats] | None:
        return [request.color_stats for request in self.requests if request.color_stats] or None


@dataclass(frozen=True)
class Prediction:
    """Hold an upscaled image."""

    image: ImageArray

    def download(self) -> Prediction:
        """Return the prediction with an image that any thread may read: an array, or a tensor on CUDA."""
        return self if getattr(self.image, "is_cuda", False) else replace(self, image=self.array())

    def array(self) -> ImageArray:
        """Return the image as an array, also where it is a tensor."""
        return to_host(self.image)
