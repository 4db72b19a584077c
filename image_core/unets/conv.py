"""Define a UNet of convolutions alone, for a model with one timestep and no prompt.

Without normalization or attention it sees only its surroundings. So it computes the same on a training crop, a tile
and a whole frame, and a change in one corner of a video cannot make another flicker.
"""

from dataclasses import dataclass
from itertools import pairwise
from typing import ClassVar, NamedTuple

from torch import Tensor, nn
from torch.nn import functional as F

from image_core.autoencoder import ResidualBlock


@dataclass(frozen=True)
class ConvUNetConfig:
    """Hold the channels of the latent, and of each level from fine to coarse."""

    in_channels: int
    widths: tuple[int, ...]
    cross_attention_dim: ClassVar[int] = 1

    @property
    def out_channels(self) -> int:
        return self.in_channels


class Predicted(NamedTuple):
    """Hold what a UNet returns, as diffusers' does. sample: the noise that it predicts."""

    sample: Tensor


class ConvUNet(nn.Module):
    """Predict the noise in a latent of any size. Untrained it predicts zeros."""

    def __init__(self, config: ConvUNetConfig) -> None:
        super().__init__()
        self.config, widths = config, config.widths
        self.conv_in = nn.Conv2d(config.in_channels, widths[0], 3, padding=1)
        self.down = nn.ModuleList(ResidualBlock(width) for width in widths)
        self.halve = nn.ModuleList(nn.Conv2d(fine, coarse, 3, 2, 1) for fine, coarse in pairwise(widths))
        self.narrow = nn.ModuleList(nn.Conv2d(coarse, fine, 1) for fine, coarse in pairwise(widths))
        self.up = nn.ModuleList(ResidualBlock(width) for width in widths)
        self.conv_out: nn.Module = nn.Conv2d(widths[0], config.out_channels, 3, padding=1)
        for parameter in self.conv_out.parameters():
            nn.init.zeros_(parameter)

    def forward(self, latent: Tensor, timestep: int, text: Tensor) -> Predicted:  # noqa: ARG002 - both are constant
        return Predicted(self.conv_out(self.from_level(0, self.conv_in(latent))))

    def from_level(self, level: int, features: Tensor) -> Tensor:
        """Run one level and all coarser ones."""
        features = self.down[level](features)
        if level < len(self.halve):
            coarse = self.narrow[level](self.from_level(level + 1, self.halve[level](features)))
            features = features + F.interpolate(coarse, features.shape[2:], mode="nearest")
        return self.up[level](features)
