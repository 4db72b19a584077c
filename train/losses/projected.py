"""Tell restored frames from the ground truth on frozen ImageNet features (Sauer et al. 2021, arXiv 2111.01007).

Small heads on a pretrained trunk learn in hundreds of steps what a discriminator from scratch needs thousands for.
"""

from collections.abc import Sequence

import torch
from torch import Tensor, nn
from torch.nn import functional as F
from torch.nn.utils import fuse_conv_bn_eval
from torch.nn.utils.parametrizations import spectral_norm

from image_core.errors import CheckpointError
from train.losses.discriminator import grey_detail

TRUNK = "resnet18.a1_in1k"
CHANNELS = (16, 64, 128)
"""Of the levels: the pixels' own detail, which shows what the trunk is blind to, and its first two stages."""


class FrozenFeatures(nn.Module):
    """Map grey images, (B, 3, H, W) in [-1, 1] with sides that are multiples of 8, to their levels."""

    def __init__(self, pretrained: bool = True) -> None:
        """Download the trunk, unless it is cached. Raises CheckpointError."""
        import timm

        super().__init__()
        try:
            trunk = timm.create_model(TRUNK, pretrained=pretrained).eval()
        except (OSError, RuntimeError) as error:
            raise CheckpointError(f"the discriminator needs timm/{TRUNK}, which cannot be loaded: {error}") from error
        for block in (trunk, *trunk.layer1, *trunk.layer2):
            for conv, norm in (("conv1", "bn1"), ("conv2", "bn2"))[: 1 if block is trunk else 2]:
                setattr(block, conv, fuse_conv_bn_eval(getattr(block, conv), getattr(block, norm)))
                setattr(block, norm, nn.Identity())
        self.first = nn.Sequential(trunk.conv1, trunk.act1, trunk.maxpool, trunk.layer1)
        self.second = trunk.layer2
        self.requires_grad_(False).eval()

    def forward(self, image: Tensor) -> list[Tensor]:
        standard = 2.2 * image + 0.2  # ImageNet's mean and deviation
        first = self.first(standard.contiguous(memory_format=torch.channels_last))
        return [F.pixel_unshuffle(grey_detail(image)[:, :1], 4), first, self.second(first)]


def normalized(real: Sequence[Tensor], fake: Sequence[Tensor]) -> tuple[list[Tensor], list[Tensor]]:
    """Scale each channel of both by its size in the real batch."""
    sizes = [level.square().mean((0, 2, 3), keepdim=True) for level in real]
    gains = [(size + 0.1 * size.mean() + 1e-6).rsqrt() for size in sizes]
    real, fake = ([level * gain for level, gain in zip(levels, gains, strict=True)] for levels in (real, fake))
    return real, fake


class Heads(nn.ModuleList):
    """Return a map of verdicts for each level, higher for real."""

    def __init__(self, width: int = 64) -> None:
        def head(channels: int) -> nn.Module:
            first, second = nn.Conv2d(channels, width, 3), nn.Conv2d(width, width, 3, 2)
            activation = nn.LeakyReLU(0.2)
            return nn.Sequential(
                spectral_norm(first), activation, spectral_norm(second), activation, nn.Conv2d(width, 1, 1)
            )

        super().__init__(map(head, CHANNELS))

    def forward(self, levels: Sequence[Tensor]) -> list[Tensor]:
        return [head(level) for head, level in zip(self, levels, strict=True)]


def preference(higher: Sequence[Tensor], lower: Sequence[Tensor]) -> Tensor:
    """Return a scalar that falls as the verdicts `higher` rise above `lower` at the same places."""
    return torch.stack([F.softplus(b - a).mean() for a, b in zip(higher, lower, strict=True)]).mean()
