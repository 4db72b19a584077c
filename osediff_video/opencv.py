"""Do with OpenCV on the host what `image_core.arrays` does on a GPU. It is several times faster than NumPy."""

from collections.abc import Sequence

import cv2

from image_core.arrays.placement import get_device, split_channels, stack
from image_core.step import Array

INTERPOLATIONS = {"bilinear": cv2.INTER_LINEAR, "bicubic": cv2.INTER_CUBIC}


def split_image(image: Array) -> Sequence[Array]:
    return cv2.split(image) if get_device(image) is None else split_channels(image)


def merge_planes(planes: Sequence[Array]) -> Array:
    return cv2.merge(planes) if get_device(*planes) is None else stack(planes, -1)


def resize(image: Array, size: Sequence[int], mode: str = "bilinear") -> Array:
    """Resize (H, W) or (H, W, C) to a height and a width, without antialiasing."""
    if get_device(image) is None:
        return cv2.resize(image, (size[1], size[0]), interpolation=INTERPOLATIONS[mode])
    from image_core.arrays import on_torch

    return on_torch.resize(image, size, mode)
