"""Hold what one call of a model is given, and what it returns. Imports no torch."""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

from image_core.arrays.color import ColorStats
from image_core.arrays.placement import to_host
from image_core.device.memory import Size, Workload
from image_core.engines.interface import Previous
from image_core.images import ImageArray, Region, Values, peak

if TYPE_CHECKING:
    from torch import Tensor


@dataclass(frozen=True)
class Request:
    """Hold one image to upscale. The requests of a batch have one shape and dtype, and set the same fields.

    color_stats: temporal smoothing for the AdaIN colour fix. embedding: (1, L, D), in place of the model's own prompt.
    start: a larger, restored image, which is upsampled in its place. is_multi_frame: that was made of several frames,
    so small text is taken from it.
    mix: gets the upsampled start and a generator's result, and changes that in place before anything else does.
    regions: only these parts are needed; see `Upscaler.computes_regions`. defers_decoding: see `Prediction`.
    deep: the result may have 16 bits whatever the image has, for a later stage.
    noise: the amount found in a single image that was restored, from 0 to 1.
    prepared: set by `Upscaler.prepare`, for that model alone. is_video: the image is a frame of a video.
    """

    image: ImageArray
    color_stats: ColorStats | None = None
    embedding: "Tensor | None" = None
    start: ImageArray | None = None
    is_multi_frame: bool = False
    regions: tuple[Region, ...] = ()
    defers_decoding: bool = False
    deep: bool = False
    mix: Callable[[Values, Values], None] | None = None
    noise: float = 0.0
    prepared: Any = None
    is_video: bool = False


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
        return 65535 if self.requests[0].deep else peak(self.requests[0].image)

    @property
    def color_stats(self) -> list[ColorStats] | None:
        return [request.color_stats for request in self.requests if request.color_stats] or None


@dataclass(frozen=True)
class Prediction:
    """Hold an upscaled image.

    decode: set where the model has stopped at its latent blend. The image is then only a placeholder, and this
    function blends and returns the result. features: what the next frame's blend needs of this one.
    finish: set where the request was prepared. The image is then a placeholder too, and this function, which runs no
    network, returns the result.
    """

    image: ImageArray
    decode: Callable[[Previous | None], Prediction] | None = None
    features: Any = None
    finish: Callable[[], Prediction] | None = None

    @staticmethod
    def defer(request: Request, finish: Callable[[], Prediction]) -> Prediction:
        """Leave the CPU's last steps to whoever has prepared a request; without that, take them now."""
        return finish() if request.prepared is None else Prediction(request.image, finish=finish)

    def complete(self) -> Prediction:
        """Return the prediction after its `finish`, which may run only once."""
        return self.finish() if self.finish else self

    def download(self) -> Prediction:
        """Return the prediction with an image that any thread may read: an array, or a tensor on CUDA."""
        return self if getattr(self.image, "is_cuda", False) else replace(self, image=self.array())

    def array(self) -> ImageArray:
        """Return the image as an array, also where it is a tensor."""
        return to_host(self.image)
