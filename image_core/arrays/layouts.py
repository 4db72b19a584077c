"""Convert between the arrays and tensors that callers hold and the images that models read. Imports no torch.

An array is (H, W, C). A tensor is (C, H, W), or (H, W, C) where it can only be that. A batch has one more axis in
front. Floats are 0 to 1.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, TypeVar

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.expression import read_plane
from image_core.arrays.placement import get_device, get_namespace, get_rows, move, stack, to_host
from image_core.images import ImageArray, get_white
from image_core.step import Array

if TYPE_CHECKING:
    from torch import Tensor

AnyArray = TypeVar("AnyArray", NDArray[Any], "Tensor")

MAX_CHANNELS = 4
RANGE_TOLERANCE = 1e-3
"""By which rounding may have taken floats outside 0 to 1."""


def is_tensor(held: object) -> bool:
    return get_device(held) is not None


def is_array(held: object) -> bool:
    """Return whether this is an array of NumPy or a tensor."""
    return isinstance(held, np.ndarray) or is_tensor(held)


def has_channels_first(held: Array) -> bool:
    return is_tensor(held) and not held.shape[-3] > MAX_CHANNELS >= held.shape[-1]


def count_channels(held: Array) -> int:
    """Return the number of channels of an image or a batch."""
    return int(held.shape[-3 if has_channels_first(held) else -1])


def take_images(held: Any, name: str) -> list[ImageArray]:
    """Return an RGB image, a batch or a list as arrays. name: what errors call it. Raises TypeError or ValueError."""
    if isinstance(held, Sequence) and not isinstance(held, str):
        if any(getattr(image, "ndim", 3) > 3 for image in held):
            raise ValueError(f"{name}: expected one batch or a list of images, got a list of batches")
        arrays = [array for image in held for array in take_images(image, name)]
        if len(shapes := {array.shape[:2] for array in arrays}) > 1:
            raise ValueError(f"{name}: expected images of one size, got {' and '.join(map(str, sorted(shapes)[:2]))}")
        return arrays
    if not is_array(held):
        raise TypeError(f"{name}: expected an array, a tensor or a list of them, got a {type(held).__name__}")
    if held.ndim not in (3, 4) or count_channels(held) != 3 or 0 in held.shape:
        expected = "a tensor (3, H, W) or (H, W, 3)" if is_tensor(held) else "an array (H, W, 3), channels last"
        raise ValueError(f"{name}: expected {expected}, or a batch of such, got the shape {tuple(held.shape)}")
    return [np.ascontiguousarray(take_samples(image, name)) for image in (held if held.ndim == 4 else [held])]


def give_images(images: Sequence[ImageArray], like: Any) -> Any:
    """Undo `take_images` for the results of `like`."""
    if not is_array(like):
        return [give_samples(*pair) for pair in zip(images, like, strict=True)]
    results = [give_samples(image, like) for image in images]
    return stack(results) if like.ndim == 4 else results[0]


def take_samples(image: Array, name: str) -> NDArray[Any]:
    """Return an image as (H, W, C) of uint8 or uint16 on the host, which may be a view. Raises ValueError."""
    if is_tensor(image):
        image = image.detach().permute(1, 2, 0) if has_channels_first(image) else image.detach()
        image = image.float() if image.is_floating_point() else image  # NumPy has no bfloat16
        image = image.numpy() if image.is_cpu else to_host(image)
    if image.dtype.type in (np.uint8, np.uint16):
        return image.astype(image.dtype.type, copy=False)  # in this machine's byte order
    if image.dtype.kind not in "fiu" or image.itemsize == 1:
        raise ValueError(f"{name}: expected uint8, uint16 or floats from 0 to 1, got {image.dtype}")
    if image.dtype.kind != "f":
        check_range(image, 255, f"{name}: expected {image.dtype}")
        return image.astype(np.uint8)
    check_range(image, 1, f"{name}: expected floats")
    return (read_plane(get_rows(image)) * 65535).compute(16).reshape(image.shape)


def check_range(values: NDArray[Any], white: int, expected: str) -> None:
    least = values.min()
    most = values.max()
    if not (least >= -RANGE_TOLERANCE and most <= white + RANGE_TOLERANCE):
        found = f"{least:.5g} to {most:.5g}; rescale or clamp them" if np.isfinite(most - least) else "NaN or infinity"
        raise ValueError(f"{expected} from 0 to {white}, got {found}")


def give_samples(image: ImageArray, like: Array) -> Array:
    """Return (H, W, C) of code values in the layout, with the type and on the device of `like`."""
    is_float = like.is_floating_point() if is_tensor(like) else like.dtype.kind == "f"
    values: Any = move(image, None if not is_tensor(like) or like.is_cpu else like.device)
    if is_float:
        values = (read_plane(get_rows(values)) / get_white(values)).compute().reshape(image.shape)
    if not is_tensor(like):
        return values.astype(like.dtype, copy=False)
    values = values if is_tensor(values) else get_namespace(like).from_numpy(np.require(values, requirements="W"))
    values = values.to(like.device, like.dtype)
    return values.permute(2, 0, 1) if has_channels_first(like) else values
