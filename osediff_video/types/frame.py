"""Define the frame that travels from the decoder to the encoder."""

from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import cached_property
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import read_plane
from image_core.arrays.placement import Device, get_device, get_rows, to_host
from image_core.images import ImageArray, get_white
from image_core.options.controls import Controls
from osediff_video.types.planes import Plane, Planes

Samples = ImageArray | Planes
"""A picture in integer code values."""


class SpreadCaptions(bytes):
    """Mark the captions of a new frame as its own share, not a copy of the source frame's."""


class Unrounded:
    """Hold a stage's result as it was computed, until another stage or the encoder asks for it."""

    @property
    def size(self) -> tuple[int, int]:
        """Return height and width."""
        raise NotImplementedError

    def to_rgb(self) -> ImageArray:
        """Return the picture as RGB (H, W, 3) in 16-bit code values."""
        raise NotImplementedError

    def quantize(self, bit_depth: int) -> Samples:
        """Do as `Frame.quantize`."""
        raise NotImplementedError


Pixels = Samples | Unrounded


@dataclass(frozen=True, init=False)
class Frame:
    """Hold a picture, as RGB or as YUV planes, and its exact time.

    image: (H, W, 3) RGB, uint8 or uint16; of a frame with planes it is computed on first use.
    planes: the YUV samples; None for a frame that was made from RGB.
    pixels: the picture as it was made, also unrounded or on a GPU, from which `image` and `planes` download it. As the
        only field that holds it, it lets `dataclasses.replace` copy a frame without converting it, and a new `image`
        or new `planes` replace it whole.
    pts, duration: in the time base of its VideoInfo; duration 0 is unknown.
    alpha: (H, W) of the same dtype as the image, or None.
    cut: the frame begins a shot.
    settings_index: index of the `--shots` entry that applies, or None for the settings of the whole video.
    captions: closed captions, three bytes for each pair of characters.
    original: the pixels that the frame was first made with, which `replace` hands on. The encoder takes from them
        what models lose: that a picture is grey, and values outside RGB.
    damage: what was found in it and the frames around it, for the automatic controls; None where nothing is known.
    index: the number of its source frame, from 0.
    flow: (h, w, 2): by how many pixels right and down each pixel of the source is found in the previous frame. None
        for the first frame of a scene, for a repeated frame, and unless a stage sets `uses_flow`.
    flow_confidence: (h, w) from 0 to 1, with `flow`.
    boundary: a resumed job may begin or end the present stage here.
    side: what stages hand to later ones, by its type.
    """

    pixels: Pixels
    pts: int
    duration: int
    alpha: Plane | None
    cut: bool
    settings_index: int | None
    captions: bytes
    original: Samples
    damage: Controls | None
    index: int
    flow: NDArray[np.float32] | None
    flow_confidence: NDArray[np.float32] | None
    boundary: bool
    side: Mapping[type, Any]

    def __init__(
        self,
        image: ImageArray | None = None,
        pts: int = 0,
        duration: int = 0,
        alpha: Plane | None = None,
        cut: bool = False,
        settings_index: int | None = None,
        captions: bytes = b"",
        *,
        planes: Planes | None = None,
        pixels: Pixels | None = None,
        original: Samples | None = None,
        damage: Controls | None = None,
        index: int = 0,
        flow: NDArray[np.float32] | None = None,
        flow_confidence: NDArray[np.float32] | None = None,
        boundary: bool = False,
        side: Mapping[type, Any] | None = None,
    ) -> None:
        pixels = image if image is not None else planes or pixels
        if pixels is None or (image is not None and planes is not None):
            raise ValueError("a frame needs either an image or planes")
        vars(self).update(pixels=pixels, original=pixels if original is None else original, pts=pts, duration=duration)
        vars(self).update(alpha=alpha, cut=cut, settings_index=settings_index, captions=captions, damage=damage)
        vars(self).update(index=index, flow=flow, flow_confidence=flow_confidence, boundary=boundary, side=side or {})

    if TYPE_CHECKING:  # as fields, so that `replace(frame, image=...)` passes the type check
        image: ImageArray
        planes: Planes | None
    else:

        @property
        def image(self) -> ImageArray:
            return self.samples.rgb if isinstance(self.samples, Planes) else self.samples

        @property
        def planes(self) -> Planes | None:
            return self.samples if isinstance(self.samples, Planes) else None

    @cached_property
    def rounded(self) -> Samples:
        """Return the picture in code values where it is, also on a GPU. What is not rounded yet gets 16 bits."""
        return self.quantize(16)

    @cached_property
    def samples(self) -> Samples:
        """Return the same on the host."""
        return self.rounded.moved(None) if isinstance(self.rounded, Planes) else to_host(self.rounded)

    @property
    def device(self) -> Device:
        """Return the GPU that holds the picture; None is the host."""
        return get_device(self.rounded.y if isinstance(self.rounded, Planes) else self.rounded)

    @property
    def size(self) -> tuple[int, int]:
        """Return height and width."""
        if isinstance(self.pixels, Unrounded):
            return self.pixels.size
        height, width = (self.pixels.y if isinstance(self.pixels, Planes) else self.pixels).shape[:2]
        return height, width

    @property
    def source(self) -> Frame:
        """Return the frame as it was decoded."""
        return replace(self, pixels=self.original, side={})

    @property
    def rgb(self) -> ImageArray:
        """Return the picture as RGB where it is, without rounding its planes first."""
        if isinstance(self.pixels, Unrounded):
            return self.pixels.to_rgb()
        return self.pixels.rgb if isinstance(self.pixels, Planes) else self.pixels

    @property
    def values(self) -> NDArray[np.float32]:
        """Return the picture as RGB (H, W, 3) from 0 to 1."""
        return self.image * np.float32(1 / get_white(self.image))

    def with_values(self, values: NDArray[Any]) -> Frame:
        """Return the frame with another picture: RGB (H, W, 3), clipped to 0 to 1. Raises ValueError."""
        if values.ndim != 3 or values.shape[2] != 3 or values.dtype.kind != "f":
            raise ValueError(f"expected RGB (H, W, 3) of floats from 0 to 1, got {values.shape} of {values.dtype}")
        if not np.isfinite(values).all():
            raise ValueError("expected finite values, got NaN or infinity")
        return replace(self, image=scale_samples(np.asarray(values, np.float32), 65535, 16))

    def with_side(self, data: object) -> Frame:
        """Return the frame with side data for later stages, in place of other data of that type."""
        return replace(self, side={**self.side, type(data): data})

    def quantize(self, bit_depth: int) -> Samples:
        """Return the picture in code values. RGB is rounded to 8 bits for up to 8; rounded planes stay as they are."""
        if isinstance(self.pixels, Unrounded):
            return self.pixels.quantize(bit_depth)
        return self.pixels if isinstance(self.pixels, Planes) or bit_depth > 8 else reduce_depth(self.pixels)


def reduce_depth(image: ImageArray) -> ImageArray:
    """Return RGB in 8 bits."""
    return image if get_white(image) == 255 else scale_samples(image, 1 / 257, 8)


def scale_samples(image: NDArray[Any], gain: float, bit_depth: int) -> ImageArray:
    """Multiply, round and clip to a bit depth, in one pass."""
    return (read_plane(get_rows(image)) * gain).compute(bit_depth).reshape(image.shape)
