"""Tell a generator's images from the ground truth with two discriminators: on pixels, and on the features of LPIPS."""

from collections.abc import Sequence
from itertools import pairwise
from typing import NamedTuple

import torch
from torch import Tensor, nn
from torch.nn import functional as F
from torch.nn.utils.parametrizations import spectral_norm

from train.networks.bfloat16 import disable_autocast

PIXEL_WIDTHS = (64, 128, 256, 384)
HEAD_WIDTH = 128

HEAD_KERNELS = ((4, 2), (3, 1), (3, 1), (1, 1))
"""Size and stride of the first layer on each level of LPIPS but the finest."""

DETAIL_GAIN = 6
"""For what was added to the start, which is faint beside the picture."""

INPUT_CHANNELS = 8
"""Six, padded to what tensor cores take."""


class Verdicts(NamedTuple):
    """Hold a map for each level of each discriminator, (B, 1, h, w), above 0 for real."""

    pixels: list[Tensor]
    features: list[Tensor]


class NormalizedLayer(nn.Module):
    """Apply a convolution with spectral normalisation (https://arxiv.org/abs/1802.05957), and a leaky ReLU."""

    def __init__(self, inputs: int, outputs: int, size: int = 3, stride: int = 1) -> None:
        super().__init__()
        self.conv = nn.Conv2d(inputs, outputs, size, stride, (size - stride + 1) // 2)
        spectral_norm(self.conv)

    def forward(self, features: Tensor) -> Tensor:
        with disable_autocast(features):  # the power iteration needs float32
            weight = self.conv.weight
        return F.leaky_relu_(F.conv2d(features, weight, self.conv.bias, self.conv.stride, self.conv.padding), 0.2)


class Adversary(nn.Module):
    """Hold both discriminators. feature_widths: the channels of the five levels of LPIPS."""

    def __init__(self, feature_widths: Sequence[int]) -> None:
        super().__init__()
        self.levels = nn.ModuleList(
            nn.Sequential(NormalizedLayer(fine, coarse, 4, 2), NormalizedLayer(coarse, coarse))
            for fine, coarse in pairwise((INPUT_CHANNELS, *PIXEL_WIDTHS))
        )
        self.pixel_heads = nn.ModuleList(nn.Conv2d(width, 1, 1) for width in PIXEL_WIDTHS[1:])
        self.feature_heads = nn.ModuleList(
            nn.Sequential(
                NormalizedLayer(width, HEAD_WIDTH, *kernel),
                NormalizedLayer(HEAD_WIDTH, HEAD_WIDTH),
                nn.Conv2d(HEAD_WIDTH, 1, 1),
            )
            for width, kernel in zip(feature_widths[1:], HEAD_KERNELS, strict=True)
        )

    def forward(self, image: Tensor, start: Tensor, features: Sequence[Tensor]) -> Verdicts:
        """Judge images, (B, 3, H, W) in [-1, 1]. start: the generator's input. features: of unit length."""
        padding = torch.zeros_like(image[:, : INPUT_CHANNELS - 6])
        seen = torch.cat([image, DETAIL_GAIN * (image - start), padding], 1)
        seen = self.levels[0](seen.contiguous(memory_format=torch.channels_last))
        on_pixels = []
        for level, head in zip(self.levels[1:], self.pixel_heads, strict=True):
            seen = level(seen)
            on_pixels.append(head(seen).float())
        on_features = [
            head(level * level.shape[1] ** 0.5).float()  # each channel then has about unit variance
            for head, level in zip(self.feature_heads, features[1:], strict=True)
        ]
        return Verdicts(on_pixels, on_features)


def measure_doubt(verdicts: Sequence[Tensor]) -> Tensor:
    """Return a scalar that falls as the verdicts rise: the logistic loss of calling them real."""
    return torch.stack([F.softplus(-level).mean() for level in verdicts]).mean()


def measure_confusion(verdicts: Sequence[Tensor]) -> Tensor:
    """Return a discriminator's own loss, for a batch whose first half is real; 2 log 2 when it knows nothing."""
    real, fake = zip(*(level.chunk(2) for level in verdicts), strict=True)
    return measure_doubt(real) + measure_doubt([-level for level in fake])
