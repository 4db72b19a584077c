"""Move arrays between the host and a device, and do what NumPy and torch spell differently.

A result lives where its operands live: one tensor among them selects torch, which is imported only then.
"""

import sys
from collections.abc import Callable, Sequence
from typing import Any

import numpy as np
from numpy.typing import NDArray

from image_core.images import LATENT_PX, MIN_IMAGE_PX
from image_core.step import Array

type Device = Any
"""A device of torch or its name. None is the host, with NumPy arrays."""


def get_device(*arrays: Array) -> Device:
    """Return the device of the first tensor; None if there is none."""
    return next((array.device for array in arrays if hasattr(array, "is_cuda")), None)


def get_namespace(array: Array) -> Any:
    """Return the module `torch` for a tensor, else `numpy`."""
    return np if get_device(array) is None else sys.modules["torch"]


def move(array: Array, device: Device) -> Array:
    """Return an array on a device, or on the host. It is not copied if it is there already."""
    return move_together([array], device)[0]


def move_together(arrays: Sequence[Array], device: Device) -> Sequence[Array]:
    """Do as `move` for arrays of one type, in one transfer."""
    are_there = [(get_device(array) is None) == (device is None) for array in arrays]
    if all(are_there):
        return arrays
    if any(are_there):  # after a shortage of memory
        return [move(array, device) for array in arrays]
    from image_core.device import transfer

    return transfer.download(arrays) if device is None else transfer.upload(arrays, device)


def start_download(arrays: Sequence[Array]) -> Callable[[], Sequence[NDArray[Any]]]:
    """Begin to move arrays to the host, and return a function that waits for them in any thread."""
    if get_device(*arrays) is None:
        return lambda: arrays
    from image_core.device.transfer import Download

    return Download(gather(*arrays)).wait


def to_host(array: Array) -> NDArray[Any]:
    return move(array, None)


def gather(*arrays: Array) -> list[Array]:
    """Return the arrays in one place: on the device, if any of them is."""
    device = get_device(*arrays)
    return [move(array, device) for array in arrays]


def may_have_any(mask: Array) -> bool:
    """Return False for a mask of zeros on the host. A device applies every mask: asking it would take longer."""
    return get_device(mask) is not None or bool(mask.any())


def stack(arrays: Sequence[Array], axis: int = 0) -> Array:
    arrays = gather(*arrays)
    return get_namespace(arrays[0]).stack(arrays, axis)


def split_channels(image: Array) -> list[Array]:
    """Return a view of each channel of (H, W, C)."""
    return [image[..., channel] for channel in range(image.shape[2])]


def get_rows(image: Array) -> Array:
    """Return an image as a plane in which the channels alternate."""
    return image.reshape(len(image), -1)


def make_zeros(shape: Sequence[int], dtype: str, device: Device) -> Array:
    if device is None:
        return np.zeros(shape, dtype)
    import torch

    return torch.zeros(tuple(shape), dtype=getattr(torch, dtype), device=device)


def copy_array(array: Array) -> Array:
    return array.copy() if get_device(array) is None else array.clone()


def make_contiguous(array: Array) -> Array:
    return np.ascontiguousarray(array) if get_device(array) is None else array.contiguous()


def repeat(array: Array, times: int, axis: int) -> Array:
    """Repeat each element along an axis."""
    return array.repeat(times, axis) if get_device(array) is None else array.repeat_interleave(times, axis)


def pad_edge(array: Array, axis: int, before: int, after: int) -> Array:
    """Repeat the first and the last element along an axis."""
    if not before and not after:
        return array
    first, last = (array[(slice(None),) * axis + (end,)] for end in (slice(1), slice(-1, None)))
    return get_namespace(array).concatenate([first] * before + [array] + [last] * after, axis)


def pad_to_latent(image: Array) -> Array:
    """Repeat the last row and column of (H, W) or (H, W, C), up to sides that a one-step generator can take."""
    for axis, side in enumerate(image.shape[:2]):
        image = pad_edge(image, axis, 0, max(-side % LATENT_PX, MIN_IMAGE_PX - side))
    return image
