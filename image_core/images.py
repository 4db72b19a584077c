"""Convert between images and tensors, resize, pad and crop back.

An image is (H, W, 3) RGB, uint8 or uint16. A tensor is float, (B, 3, H, W), in [-1, 1].
torch is imported where a tensor is made: commands that only read images and sizes start without it.
"""

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Any

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from image_core.errors import NotFiniteError

if TYPE_CHECKING:
    from torch import Tensor

LATENT_PX = 8
"""Pixels along each side of one latent position."""

MIN_IMAGE_PX = 64
"""Less is padded: a network that halves its grid thrice needs 8 positions a side."""

LUMA = np.array([0.299, 0.587, 0.114], np.float32)

STRIP_PX = 1 << 16
"""Pixels of a large image that are worked on at once where steps follow each other: what lies between them stays in the
CPU's cache, and no second image of float32 is needed."""

LEAST_SCALE = 1.5
"""Of width and height. What is upsampled by less has hardly lost anything between its pixels."""

ImageArray = NDArray[np.uint8] | NDArray[np.uint16]
"""(H, W, 3) RGB, full range: 0..255 for uint8, 0..65535 for uint16."""

Values = NDArray[np.float32]
"""An image or a plane between two roundings. Where frames stay on a GPU, tensors stand in for all these arrays."""

Region = tuple[slice, slice]
"""Rows and columns."""


def peak(image: ImageArray) -> int:
    """Return the code value of white: 255 or 65535. Raises ValueError for anything but (H, W, 3) of uint8 or uint16."""
    if image.ndim != 3 or image.shape[2] != 3 or not str(image.dtype).endswith(("uint8", "uint16")):
        raise ValueError(f"expected an RGB image (H, W, 3) of uint8 or uint16, got {image.shape} of {image.dtype}")
    return get_white(image)


def strips(height: int, width: int) -> Iterator[slice]:
    """Yield the rows of an image in parts of about `STRIP_PX` pixels."""
    rows = max(1, STRIP_PX // width)
    for top in range(0, height, rows):
        yield slice(top, min(top + rows, height))


def to_eight_bit(plane: NDArray[Any]) -> NDArray[np.uint8]:
    """Convert 16 bit to 8 bit, 0..65535 to 0..255, rounded to nearest; 8-bit images are returned as they are."""
    if plane.dtype == np.uint8:
        return plane
    return ((plane.astype(np.uint32) + 128) // 257).astype(np.uint8)


def with_depth(plane: NDArray[Any], dtype: np.dtype[Any] | type) -> NDArray[Any]:
    """Convert between uint8 and uint16 at full range; a plane of that type is returned as it is."""
    if dtype == np.uint8:
        return to_eight_bit(plane)
    return plane if plane.itemsize == 2 else plane * np.uint16(257)


def factor_between(source: Sequence[int], output: Sequence[int]) -> float:
    """Return the upscale factor between two shapes; the geometric mean where width and height differ in it."""
    return (output[0] * output[1] / (source[0] * source[1])) ** 0.5


def scaled_size(height: int, width: int, scale: float) -> tuple[int, int]:
    """Return height and width of an image upscaled by `scale`, rounded to whole pixels, at least 1."""
    return max(1, round(height * scale)), max(1, round(width * scale))


def resize_bicubic(image: NDArray[Any], height: int, width: int) -> NDArray[Any]:
    """Resize (H, W) or (H, W, 3) with Pillow's bicubic filter, as the published OSEDiff does.

    The dtype stays: uint8, uint16, or float32, which is not clipped. No copy if the size is right.
    """
    if image.shape[:2] == (height, width):
        return image
    if image.dtype == np.uint8:
        return np.asarray(Image.fromarray(image).resize((width, height), Image.Resampling.BICUBIC))
    if image.ndim == 3:  # Pillow has RGB of 8 bits only
        channels = [resize_bicubic(image[..., channel], height, width) for channel in range(3)]
        return np.stack(channels, axis=-1)
    values = np.asarray(Image.fromarray(image.astype(np.float32)).resize((width, height), Image.Resampling.BICUBIC))
    return values if image.dtype == np.float32 else np.clip(np.rint(values), 0, 65535).astype(np.uint16)


def to_tensor(images: Sequence[ImageArray]) -> "Tensor":
    """Stack images of one size and dtype into a float32 tensor (B, 3, H, W) in [-1, 1], channels last in memory."""
    import torch

    values = torch.from_numpy(np.stack(images, dtype=np.float32))
    return values.mul_(2 / peak(images[0])).sub_(1).permute(0, 3, 1, 2)


def get_white(image: NDArray[Any]) -> int:
    """Return the code value of white for uint8 or uint16: 255 or 65535."""
    return 255 if image.dtype.itemsize == 1 else 65535


def to_images(tensor: "Tensor", dtype: np.dtype | type) -> list[ImageArray]:
    """Undo `to_tensor`: clamped and rounded to nearest, never truncated."""
    values = tensor.detach().float().clamp(-1, 1).add_(1).mul_(np.iinfo(dtype).max / 2).round_()
    return list(values.permute(0, 2, 3, 1).cpu().numpy().astype(dtype, order="C"))


def check_finite(values: Values, index: int = 0) -> Values:
    """Return a network's result. Raises NotFiniteError with the index of the image, if it holds NaN or infinity."""
    if not np.isfinite(values.max()):
        raise NotFiniteError(index)
    return values


def are_finite(arrays: Sequence[NDArray[Any]]) -> bool:
    return all(np.isfinite(array).all() for array in arrays)


def scale_region(region: Region, old: Sequence[int], new: Sequence[int]) -> Region:
    """Return a region of a plane on one of another size."""
    sides = zip(region, old, new, strict=True)
    rows, columns = (
        slice(round(part.start * after / before), round(part.stop * after / before)) for part, before, after in sides
    )
    return rows, columns


def pad_to_multiple(tensor: "Tensor", multiple: int, least: int = 0) -> "Tensor":
    """Repeat the bottom row and the right column until both sides divide by `multiple` and are at least `least`.

    least: itself a multiple. Undone by `crop`.
    """
    from torch.nn import functional as F

    height, width = tensor.shape[-2:]
    bottom, right = (max(-side % multiple, least - side) for side in (height, width))
    if not bottom and not right:
        return tensor
    return F.pad(tensor, (0, right, 0, bottom), mode="replicate")


def crop(tensor: "Tensor", height: int, width: int) -> "Tensor":
    """Return the top left `height` x `width` of (B, C, H, W)."""
    return tensor[..., :height, :width]


def compute_luma(image: NDArray[Any]) -> NDArray[np.float32]:
    red, green, blue = image[..., 0], image[..., 1], image[..., 2]
    red_weight, green_weight, blue_weight = LUMA
    return red_weight * red + green_weight * green + blue_weight * blue
