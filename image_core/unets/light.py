"""Predict noise as the UNet of an embedded model does, in a small part of the time.

What a UNet says of a single position hardly shows in the image. So a plain filter reads every position here, and only
blocks of them are seen by a UNet. It was distilled from the larger one.
"""

from typing import Any

import torch
from torch import Tensor, nn
from torch.nn import functional as F

from image_core.unets.conv import Predicted

BLOCK = 4
"""Side of what the UNet sees as one, in positions of the latent."""

SEEN = 3
"""Values that it reads of each channel in a block."""


class LightUNet(nn.Module):
    """Predict the noise in a latent. blocks: a UNet of diffusers, which reads `SEEN` values of each channel."""

    def __init__(self, blocks: Any) -> None:
        super().__init__()
        self.config = config = blocks.config
        self.filter = nn.Conv2d(config.out_channels, config.out_channels, 3, padding=1)
        self.blocks = blocks

    def forward(self, latent: Tensor, timestep: int, text: Tensor) -> Predicted:
        """Predict the noise. latent: (B, C, h, w). text: (B, L, D). Returns (B, C, h, w) as `sample`."""
        height, width = latent.shape[-2:]
        found = self.filter(latent)
        # how strongly the filter answers tells noise from texture, which may deviate as much
        seen = torch.cat([*mean_and_deviation(latent), mean_and_deviation(found)[1]], dim=1)
        of_blocks = self.blocks(seen, timestep, text).sample
        # not in steps, which would show as a grid on plain ground
        of_each = F.interpolate(of_blocks, scale_factor=BLOCK, mode="bilinear")[..., :height, :width]
        return Predicted(of_each.add_(found))


def mean_and_deviation(values: Tensor) -> tuple[Tensor, Tensor]:
    """Return the mean of each channel in each block and its deviation, (B, C, h / 4, w / 4), rounded up."""
    mean, of_squares = (
        F.avg_pool2d(each, BLOCK, ceil_mode=True, count_include_pad=False) for each in (values, values.square())
    )
    variance = of_squares - mean.square()
    return mean, variance.clamp(min=1e-6).sqrt()  # never quite 0, where a root has no slope to learn by
