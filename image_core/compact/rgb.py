"""Run the compact network on single RGB images."""

from collections.abc import Callable, Sequence
from typing import cast

import cv2
import numpy as np
import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.compact.doubler import Doubler, Floats, FrameInput, Neighbour
from image_core.compact.step import bicubic
from image_core.images import ImageArray, peak

TO_YUV = ((46.559, 156.629, 15.812), (-25.664, -86.336, 112.0), (112.0, -101.73, -10.27))
BLACK = (16.0, 128.0, 128.0)
"""From RGB in [0, 1] to 8-bit BT.709 of limited range, as most of the training data is."""

TILE_PX = 2048
"""Of the output of `double_image`: bounds the memory of the convolutions."""


def double_rgb(double: Callable[[Tensor, Tensor], Tensor], image: Tensor) -> Tensor:
    """Double (B, 3, H, W) in [0, 1], of any size. double: returns the doubled luma of luma and chroma.

    The network restores luma. Chroma is bicubic: the network reads 4:2:0, which has less of it than the image.
    """
    height, width = image.shape[-2:]
    padded = F.pad(image, (0, 3, 0, 3), mode="replicate")[..., : (height + 3) // 4 * 4, : (width + 3) // 4 * 4]
    planes = F.conv2d(padded, image.new_tensor(TO_YUV)[..., None, None], image.new_tensor(BLACK))
    luma = planes[:, :1]
    detail = double(luma, F.avg_pool2d(planes[:, 1:], 2)) - bicubic(luma)
    return torch.clamp(bicubic(padded) + detail / sum(TO_YUV[0]), 0, 1)[..., : 2 * height, : 2 * width]


def double_image(
    doubler: Doubler, image: ImageArray, previous: Neighbour | None = None, following: Neighbour | None = None
) -> tuple[ImageArray, Floats]:
    """Do as `double_rgb` with an array and its neighbours. Also returns the luma that is the next `previous`."""
    values, white = padded_values(image), peak(image)
    luma, *chroma = yuv_planes(values, white)
    halves = np.stack([cv2.resize(plane, None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA) for plane in chroma])
    doubled = doubler(FrameInput(luma, halves, previous, following), TILE_PX)[0]
    gain, depth = white / sum(TO_YUV[0]), cv2.CV_8U if white == 255 else cv2.CV_16U
    colour = cv2.scaleAdd(cv2.merge([luma] * 3), -gain, values)
    colour = cv2.resize(colour, None, fx=2, fy=2, interpolation=cv2.INTER_CUBIC)
    result = cv2.addWeighted(cv2.merge([doubled] * 3), gain, colour, 1, 0, dtype=depth)
    return cast(ImageArray, np.ascontiguousarray(result[: 2 * image.shape[0], : 2 * image.shape[1]])), doubled


def network_luma(image: ImageArray) -> Floats:
    return yuv_planes(padded_values(image), peak(image))[0]


def padded_values(image: ImageArray) -> Floats:
    """Return an image in float32, padded to multiples of 4."""
    height, width = image.shape[:2]
    return cv2.copyMakeBorder(image, 0, -height % 4, 0, -width % 4, cv2.BORDER_REPLICATE).astype(np.float32)


def yuv_planes(values: Floats, white: int) -> Sequence[Floats]:
    matrix = np.column_stack([np.divide(TO_YUV, white), BLACK])
    return cast(Sequence[Floats], cv2.split(cv2.transform(values, matrix)))
