"""Do with OpenCV on the host what `image_core.arrays` does on a GPU. It is several times faster than NumPy."""

from collections.abc import Sequence

import cv2
import numpy as np

from image_core.arrays.expression import read_plane
from image_core.arrays.filters import make_mirroring_filter, read_box_mean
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


def blur_box(plane: Array, mirrors: bool = True) -> Array:
    """Return the mean over 3 x 3 samples. mirrors: False repeats the plane's edges."""
    if get_device(plane) is None:
        return cv2.blur(plane, (3, 3), borderType=cv2.BORDER_REFLECT_101 if mirrors else cv2.BORDER_REPLICATE)
    return filter_mirrored(plane, (1 / 3,) * 3) if mirrors else read_box_mean(plane, 3).compute()


def blur_gaussian(plane: Array, side: int, sigma: float = 0) -> Array:
    """Blur with so many taps each way. sigma: 0 lets OpenCV choose."""
    if get_device(plane) is None:
        return cv2.GaussianBlur(plane, (side, side), sigma)
    return filter_mirrored(plane, tuple(cv2.getGaussianKernel(side, sigma).ravel().tolist()))


def filter_mirrored(plane: Array, taps: tuple[float, ...]) -> Array:
    return read_plane(plane, *(make_mirroring_filter(taps, samples) for samples in plane.shape)).compute()


def measure_range(plane: Array, side: int) -> Array:
    """Return the largest less the smallest value in the square around each sample: the morphological gradient."""
    if get_device(plane) is None:
        return cv2.morphologyEx(plane, cv2.MORPH_GRADIENT, np.ones((side, side), np.uint8))
    from image_core.arrays import on_torch

    return on_torch.measure_range(plane, side)


def find_median(plane: Array) -> Array:
    if get_device(plane) is None:
        return np.median(plane)
    from image_core.arrays import on_torch

    return on_torch.find_median(plane)
