"""Wrap the compact network for RGB tensors, as its ONNX export needs."""

from collections.abc import Callable, Sequence

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.networks.compact.shape import BLACK, TO_YUV
from image_core.networks.compact.step import bicubic

TO_RGB = torch.linalg.inv(torch.tensor(TO_YUV, dtype=torch.float64)).tolist()

DoubleLuma = Callable[[Tensor, Tensor], Tensor]
"""From luma and chroma to the doubled luma."""


def double_rgb(double: DoubleLuma, image: Tensor) -> Tensor:
    """Double (B, 3, H, W) in [0, 1], of any size.

    The network restores luma. Chroma is bicubic: the network reads 4:2:0, which has less of it than the image.
    """
    height, width = image.shape[-2:]
    padded, planes = convert_to_yuv(image)
    luma = planes[:, :1]
    detail = double(luma, F.avg_pool2d(planes[:, 1:], 2)) - bicubic(luma)
    return torch.clamp(bicubic(padded) + detail / sum(TO_YUV[0]), 0, 1)[..., : 2 * height, : 2 * width]


def compose_rgb(luma: Tensor, chroma: Tensor, source: Tensor, source_chroma: Tensor | float) -> Tensor:
    """Return the RGB of a fine-tuned network's planes, where 1 is white, without clipping.

    source: the YUV 4:4:4 that was doubled. source_chroma: see `add_source_chroma` in images.py.
    """
    unread = source[:, 1:] - bicubic(F.avg_pool2d(source[:, 1:], 2))
    planes = torch.cat([luma, bicubic(chroma + source_chroma * unread)], 1)
    centred = planes - luma.new_tensor(BLACK)[:, None, None]
    return F.conv2d(centred, luma.new_tensor(TO_RGB)[..., None, None])


def convert_to_yuv(image: Tensor) -> tuple[Tensor, Tensor]:
    """Return an image padded to multiples of 4, and its YUV."""
    height, width = image.shape[-2:]
    padded = F.pad(image, (0, 3, 0, 3), mode="replicate")[..., : (height + 3) // 4 * 4, : (width + 3) // 4 * 4]
    return padded, F.conv2d(padded, image.new_tensor(TO_YUV)[..., None, None], image.new_tensor(BLACK))


def add_doubled_detail(
    double: DoubleLuma, image: Tensor, upsampled: Tensor, resize: Callable[[Tensor, Sequence[int]], Tensor]
) -> Tensor:
    """Add to an upsampled image what the network has more than bicubic. Both are (1, 3, H, W) in [-1, 1].

    For a bicubic `upsampled` the result has the network's luma.
    """
    planes, (height, width) = convert_to_yuv(image / 2 + 0.5)[1], image.shape[2:]
    luma = planes[:, :1].contiguous()
    doubled = double(luma, F.avg_pool2d(planes[:, 1:], 2))
    detail = (doubled - resize(luma, doubled.shape))[..., : 2 * height, : 2 * width] * (2 / sum(TO_YUV[0]))
    return (upsampled + resize(detail, upsampled.shape)).clamp_(-1, 1)
