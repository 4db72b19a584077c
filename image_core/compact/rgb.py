"""Run the compact network on single RGB images."""

from collections.abc import Callable
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor
from torch.nn import functional as F

from image_core.compact.doubler import Doubler, Floats, FrameInput, Neighbour
from image_core.compact.step import bicubic
from image_core.images import ImageArray, to_images, to_tensor

TO_YUV = ((46.559, 156.629, 15.812), (-25.664, -86.336, 112.0), (112.0, -101.73, -10.27))
BLACK = (16.0, 128.0, 128.0)
"""From RGB in [0, 1] to 8-bit BT.709 of limited range, as most of the training data is."""

TILE_PX = 2048
"""Of the output of `double_image`: bounds the memory of the convolutions."""

MARGIN_CELLS = 4
"""Of `double_parts`. The network sees further, but takes almost nothing from there."""


def double_rgb(double: Callable[[Tensor, Tensor], Tensor], image: Tensor) -> Tensor:
    """Double (B, 3, H, W) in [0, 1], of any size. double: returns the doubled luma of luma and chroma.

    The network restores luma. Chroma is bicubic: the network reads 4:2:0, which has less of it than the image.
    """
    height, width = image.shape[-2:]
    padded, planes = padded_planes(image)
    luma = planes[:, :1]
    detail = double(luma, F.avg_pool2d(planes[:, 1:], 2)) - bicubic(luma)
    return torch.clamp(bicubic(padded) + detail / sum(TO_YUV[0]), 0, 1)[..., : 2 * height, : 2 * width]


def padded_planes(image: Tensor) -> tuple[Tensor, Tensor]:
    """Return an image padded to multiples of 4, and its YUV."""
    height, width = image.shape[-2:]
    padded = F.pad(image, (0, 3, 0, 3), mode="replicate")[..., : (height + 3) // 4 * 4, : (width + 3) // 4 * 4]
    return padded, F.conv2d(padded, image.new_tensor(TO_YUV)[..., None, None], image.new_tensor(BLACK))


def network_luma(image: ImageArray) -> Floats:
    return padded_planes(to_tensor([image]) / 2 + 0.5)[1][0, 0].contiguous().numpy()


def double_image(
    doubler: Doubler, image: ImageArray, previous: Neighbour | None = None, following: Neighbour | None = None
) -> tuple[ImageArray, Floats]:
    """Return an image at twice its size, and the network's luma, which is `previous` for the next frame."""
    lumas: list[Floats] = []

    def double(luma: Tensor, chroma: Tensor) -> Tensor:
        frame = FrameInput(luma[0, 0].contiguous().numpy(), chroma[0].contiguous().numpy(), previous, following)
        lumas.append(doubler(frame, TILE_PX)[0])
        return torch.from_numpy(lumas[0])[None, None]

    return to_images(double_rgb(double, to_tensor([image]) / 2 + 0.5) * 2 - 1, image.dtype)[0], lumas[0]


def double_parts(doubler: Doubler, image: ImageArray, wanted: NDArray[np.bool_]) -> ImageArray:
    """Double an image around the wanted cells of 4 x 4 pixels, and leave the rest black."""
    result = np.zeros((2 * image.shape[0], 2 * image.shape[1], 3), image.dtype)
    for top, bottom in spans(wanted.any(1)):
        for left, right in spans(wanted[top:bottom].any(0)):
            part = image[4 * top : 4 * bottom, 4 * left : 4 * right]
            result[8 * top : 8 * bottom, 8 * left : 8 * right] = double_image(doubler, part)[0]
    return result


def spans(wanted: Any) -> NDArray[np.intp]:
    """Return the start and end of each run of true values, widened by the margin, (N, 2)."""
    near = np.convolve(wanted, np.ones(2 * MARGIN_CELLS + 1))[MARGIN_CELLS:-MARGIN_CELLS] > 0
    return np.flatnonzero(np.diff(near, prepend=False, append=False)).reshape(-1, 2)
