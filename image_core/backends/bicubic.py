"""Resize images as Pillow does, on a device or by the kernel: the same bits for 8 bits, within one code value for 16.

Pillow resizes rows, rounds, then columns, with weights in whole numbers of 2^-22. On a device each pass is a matrix
product. Dense, the matrices are no more work than one convolution of a model. float32 holds 24 bits, a product of a
weight and a pixel 30: weights are split into a coarse and a fine half, whose products and sums are exact.
"""

import functools
from collections.abc import Sequence
from typing import cast

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional as F

from image_core.backends.kernel.conversion import to_tensor_with_kernel
from image_core.backends.kernel.resampling import bicubic, cubic
from image_core.backends.kernel.usable import kernel
from image_core.images import ImageArray, peak, resize_bicubic, white_of

WEIGHT_BITS, FINE_BITS = 22, 12
ONE, FINE, COARSE_ONE = 1 << WEIGHT_BITS, 1 << FINE_BITS, 1 << (WEIGHT_BITS - FINE_BITS)


def upsample(images: Sequence[ImageArray] | Tensor, size: tuple[int, int]) -> Tensor:
    """Upsample images where they are: arrays, or a stack of them on a device. Returns (B, 3, *size) in [-1, 1]."""
    if not isinstance(images, Tensor):
        rows, columns = images[0].shape[:2]
        if peak(images[0]) > 255 and rows < size[0] and columns < size[1]:
            return stretched(images, size)
        return to_tensor_with_kernel([resize_with_kernel(image, *size) for image in images])
    values = resize_on_device(images, *size).to(memory_format=torch.channels_last)
    return values * (2 / white_of(images)) - 1


def stretched(images: Sequence[ImageArray], size: tuple[int, int]) -> Tensor:
    """Do as `upsample` with images of 16 bits that grow, by the kernel's filter, without rounding."""
    results = [bicubic(image, size, 2 / 65535) for image in images]
    values = torch.from_numpy(np.stack(results) if len(results) > 1 else results[0])
    return values.view(-1, *size, 3).sub_(1).clamp_(-1, 1).permute(0, 3, 1, 2)


def resize_with_kernel(image: ImageArray, height: int, width: int) -> ImageArray:
    """Resize as `resize_bicubic` does; by the kernel where an image of 8 bits grows."""
    rows, columns = image.shape[:2]
    if peak(image) != 255 or height <= rows or width <= columns or (library := kernel()) is None:
        return resize_bicubic(image, height, width)
    wide = library.stretch(transposed(image), *taps(columns, width))
    return library.stretch(transposed(wide), *taps(rows, height))


def resize_plane(plane: Tensor, shape: Sequence[int]) -> Tensor:
    """Resize floats, (1, 1, h, w), to a shape (1, C, H, W) whose channels are equal. Nothing is rounded."""
    _, channels, height, width = shape
    if plane.device.type != "cpu" or height < plane.shape[2] or width < plane.shape[3]:
        return resize_values(resize_values(plane, width).mT, height).mT.expand(shape)
    rows = plane[0, 0]
    for target, copies in ((width, channels), (height, 1)):  # weighted sums of whole rows: F.interpolate is far slower
        indices, whole = (torch.from_numpy(part.repeat(copies, 0)) for part in taps(rows.shape[1], target))
        rows = F.embedding_bag(indices, rows.T.contiguous(), mode="sum", per_sample_weights=whole / ONE)
    return rows.view(1, height, width, channels).permute(0, 3, 1, 2)


def transposed(image: ImageArray) -> ImageArray:
    """Return an image of 8 bits with rows and columns swapped, a whole pixel at a time."""
    return np.ascontiguousarray(image).view("V3").swapaxes(0, 1).copy().view(np.uint8)


@functools.lru_cache(maxsize=8)
def taps(source: int, target: int) -> tuple[NDArray[np.int32], NDArray[np.int32]]:
    """Return the source indices of each output pixel and Pillow's weights for them, (target, 4) each."""
    middle = (np.arange(target, dtype=np.float64) + 0.5) * (source / target)
    indices = np.floor(middle - 1.5) + np.arange(4)[:, None]
    inside = indices.clip(0, source - 1)
    whole = in_whole_numbers(cubic(indices - middle + 0.5) * (indices == inside))
    return np.ascontiguousarray(inside.T, np.int32), np.ascontiguousarray(whole.T, np.int32)


def resize_on_device(pixels: Tensor, height: int, width: int) -> Tensor:
    """Resize (B, H, W, 3) of uint8 or uint16 as `resize_bicubic` does. Returns (B, 3, height, width) in float32."""
    white = white_of(pixels)
    values = pixels.permute(0, 3, 1, 2).float()
    if pixels.shape[1:3] == (height, width):
        return values
    resize = resize_eight_bit if white == 255 else resize_values
    values = resize(resize(values.contiguous(), width).mT, height).mT
    return values.round().clamp(0, white)


def resize_eight_bit(values: Tensor, target: int) -> Tensor:
    """Resize along the last axis as Pillow does whole numbers, and round to such."""
    coarse, fine = weights(values.shape[-1], target, values.device)
    sums = values @ coarse + (values @ fine / FINE).floor()
    return ((sums + COARSE_ONE // 2) / COARSE_ONE).floor().clamp(0, 255)


def resize_values(values: Tensor, target: int) -> Tensor:
    """Resize along the last axis; nothing is rounded or clipped."""
    coarse, fine = weights(values.shape[-1], target, values.device)
    return values @ (coarse * FINE / ONE + fine / ONE)


@functools.lru_cache(maxsize=8)
def weights(source: int, target: int, device: torch.device) -> tuple[Tensor, Tensor]:
    """Return the coarse and the fine halves of Pillow's weights, (source, target), whole numbers in float32."""
    step = source / target
    reach = max(step, 1.0)
    middle = (np.arange(target) + 0.5) * step
    whole = in_whole_numbers(cubic((np.arange(source)[:, None] - middle + 0.5) / reach))
    coarse = np.floor(whole / FINE)
    halves = np.stack([coarse, whole - coarse * FINE]).astype(np.float32)
    return cast(tuple[Tensor, Tensor], torch.from_numpy(halves).to(device).unbind())


def in_whole_numbers(weight: NDArray[np.float64]) -> NDArray[np.float64]:
    """Return weights, a column for each output pixel, as shares of `ONE`."""
    return np.trunc(np.copysign(0.5, weight) + weight / weight.sum(0) * ONE)
