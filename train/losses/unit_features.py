"""Compute LPIPS in two parts, so that a discriminator can read its features too."""

from collections.abc import Sequence

import torch
from torch import Tensor

from image_core.networks.perceptual import Perceptual
from train.networks.bfloat16 import disable_autocast

LEAST_POWER = 1e-4
"""Keeps the gradient small where hardly a feature fires."""


def list_feature_widths(lpips: Perceptual) -> list[int]:
    return [next(head.parameters()).numel() for head in lpips.lins]


def extract_features(lpips: Perceptual, image: Tensor) -> list[Tensor]:
    """Return the levels of (B, 3, H, W) in [-1, 1], with unit length at each position."""
    levels = lpips.net(lpips.scaling_layer(image).contiguous(memory_format=torch.channels_last))
    with disable_autocast(image):  # it would copy the largest tensors of a step to float32
        return [level * (level.square().sum(1, keepdim=True) + LEAST_POWER).rsqrt() for level in levels]


def compare_features(lpips: Perceptual, first: Sequence[Tensor], second: Sequence[Tensor]) -> Tensor:
    """Return the mean LPIPS of a batch, a scalar."""
    distances = []
    with disable_autocast(first[0]):
        for head, one, other in zip(lpips.lins, first, second, strict=True):
            by_channel = (one - other).square().mean((0, 2, 3)).float()
            distances.append((by_channel * next(head.parameters()).flatten()).sum())
    return torch.stack(distances).sum()
