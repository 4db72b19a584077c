"""Compute LPIPS faster, for use as a loss. Only the borders of the shift-tolerant one differ."""

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.networks.perceptual import Perceptual
from train.losses.shift_tolerant import BlurPool
from train.networks.on_kernel import on_kernel

LEAST_POWER = 1e-10
"""Keeps the gradient finite where no feature fires."""


class StridedStem(nn.Module):
    """Compute a convolution and the BlurPool behind it as one convolution, at the pixels that are kept."""

    def __init__(self, conv: nn.Conv2d, blur: BlurPool) -> None:
        super().__init__()
        weight = F.conv_transpose2d(conv.weight.transpose(0, 1), blur.filt, groups=conv.out_channels).transpose(0, 1)
        # pixels are unshuffled, since the gradient of a strided convolution is slow on a CPU
        self.register_buffer("weight", F.pixel_unshuffle(F.pad(weight, (0, 1, 0, 1)), 2))
        self.weight: Tensor
        self.bias = conv.bias

    def forward(self, image: Tensor) -> Tensor:
        blocks = F.pixel_unshuffle(F.pad(image, (0, image.shape[3] % 2, 0, image.shape[2] % 2)), 2)
        return F.conv2d(blocks.contiguous(memory_format=torch.channels_last), self.weight, self.bias, padding=2)


class FastPerceptual(Perceptual):
    """Expand the squared difference of the normalized features, which takes fewer passes over them."""

    def compare_features(self, head: nn.Module, first: Tensor, second: Tensor) -> Tensor:
        weights = next(head.parameters()).flatten()
        sums = torch.stack([torch.ones_like(weights), weights], 1)
        first, second = (features.permute(0, 2, 3, 1) for features in (first, second))
        first_power, first_weighted = ((first * first) @ sums).unbind(-1)
        second_power, second_weighted = ((second * second) @ sums).unbind(-1)
        first_scale = (first_power + LEAST_POWER).rsqrt()
        second_scale = (second_power + LEAST_POWER).rsqrt()
        squares = first_weighted * first_scale.square() + second_weighted * second_scale.square()
        products = ((first * second) @ weights) * first_scale * second_scale
        return (squares - 2 * products).mean((1, 2))


def accelerated(distance: Perceptual, device: torch.device, int16: bool = False) -> Perceptual:
    """Return a distance on a device. Its slow layers are replaced in place.

    int16: faster on most CPUs, and changes a distance by a few thousandths of its value.
    """
    distance = FastPerceptual(distance)
    first = distance.net.slice1
    if isinstance(first[1], BlurPool):
        distance.net.slice1 = nn.Sequential(StridedStem(first[0], first[1]), first[2])
    distance.to(device, memory_format=torch.channels_last)  # type: ignore[call-overload]
    if device.type == "cpu":
        on_kernel(distance, int16)
    return distance
