"""Run the compact network on single RGB images."""

from collections.abc import Callable, Sequence
from functools import cache

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.compact.shape import BLACK, TO_YUV
from image_core.compact.step import bicubic

DoubleLuma = Callable[[Tensor, Tensor], Tensor]
"""From luma and chroma to the doubled luma."""


def double_rgb(double: DoubleLuma, image: Tensor) -> Tensor:
    """Double (B, 3, H, W) in [0, 1], of any size.

    The network restores luma. Chroma is bicubic: the network reads 4:2:0, which has less of it than the image.
    """
    height, width = image.shape[-2:]
    padded, planes = padded_planes(image)
    luma = planes[:, :1]
    detail = double(luma, F.avg_pool2d(planes[:, 1:], 2)) - bicubic(luma)
    return torch.clamp(bicubic(padded) + detail / sum(TO_YUV[0]), 0, 1)[..., : 2 * height, : 2 * width]


def restore_rgb(double: Callable[[Tensor, Tensor], tuple[Tensor, Tensor]], image: Tensor) -> Tensor:
    """Do as `double_rgb` with a restoration network, whose chroma is used too: that of the image is damaged."""
    planes, (height, width) = padded_planes(image)[1], image.shape[-2:]
    luma, chroma = double(planes[:, :1], F.avg_pool2d(planes[:, 1:], 2))
    doubled = torch.cat([luma, bicubic(chroma.to(luma.device))], 1) - image.new_tensor(BLACK)[:, None, None]
    to_rgb = torch.tensor(TO_YUV).inverse().to(image)
    return F.conv2d(doubled, to_rgb[..., None, None]).clamp(0, 1)[..., : 2 * height, : 2 * width]


def padded_planes(image: Tensor) -> tuple[Tensor, Tensor]:
    """Return an image padded to multiples of 4, and its YUV."""
    height, width = image.shape[-2:]
    padded = F.pad(image, (0, 3, 0, 3), mode="replicate")[..., : (height + 3) // 4 * 4, : (width + 3) // 4 * 4]
    # a GPU would wait for their copy; on the CPU an export may trace this, and its tensors must not be kept
    weights = to_yuv if image.device.type == "cpu" else kept_to_yuv
    return padded, F.conv2d(padded, *weights(image.device, image.dtype))


def to_yuv(device: torch.device, dtype: torch.dtype) -> tuple[Tensor, Tensor]:
    """Return the weights and the bias of a convolution from RGB to YUV."""
    return torch.tensor(TO_YUV).to(device, dtype)[..., None, None], torch.tensor(BLACK).to(device, dtype)


kept_to_yuv = cache(to_yuv)


def with_doubled_detail(
    double: DoubleLuma, image: Tensor, upsampled: Tensor, resize: Callable[[Tensor, Sequence[int]], Tensor]
) -> Tensor:
    """Add to an upsampled image what the network has more than bicubic. Both are (1, 3, H, W) in [-1, 1].

    For a bicubic `upsampled` the result has the network's luma. A multi-frame upscale keeps its own detail too.
    """
    planes, (height, width) = padded_planes(image / 2 + 0.5)[1], image.shape[2:]
    luma = planes[:, :1].contiguous()
    doubled = double(luma, F.avg_pool2d(planes[:, 1:], 2))
    detail = (doubled - resize(luma, doubled.shape))[..., : 2 * height, : 2 * width] * (2 / sum(TO_YUV[0]))
    return (upsampled + resize(detail, upsampled.shape)).clamp_(-1, 1)
