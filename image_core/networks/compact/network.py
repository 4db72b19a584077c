"""Define the convolutions of the compact network: a U-Net of two levels."""

from torch import Tensor, nn
from torch.nn import functional as F

from image_core.networks.compact.shape import CompactShape


class Layer(nn.Module):
    """Add an activated convolution. An activation after each one measures better than the usual block of two."""

    def __init__(self, width: int) -> None:
        super().__init__()
        self.conv = nn.Conv2d(width, width, 3, padding=1)
        self.shift: Tensor | None = None  # training gives each sample its own bias, (B, width, 1, 1)

    def forward(self, features: Tensor) -> Tensor:
        change = self.conv(features)
        return features + F.silu(change if self.shift is None else change + self.shift)


class CoarseLevel(nn.Module):
    """Add what wider layers compute on half the grid, where a weight costs a quarter."""

    def __init__(self, width: int, coarse_width: int, layers: int) -> None:
        super().__init__()
        self.down = nn.Conv2d(4 * width, coarse_width, 1)
        self.layers = nn.Sequential(*(Layer(coarse_width) for _ in range(layers)))
        self.up = nn.Conv2d(coarse_width, 4 * width, 1)

    def forward(self, features: Tensor) -> Tensor:
        return features + F.pixel_shuffle(self.up(self.layers(self.down(F.pixel_unshuffle(features, 2)))), 2)


class CompactNetwork(nn.Sequential):
    """Map (B, C, h, w) to the like, with even h and w; step.py names the channels. Untrained it returns zeros."""

    def __init__(self, shape: CompactShape) -> None:
        body: list[nn.Module] = [Layer(shape.width) for _ in range(shape.layers)]
        if shape.coarse_layers:
            body.insert(shape.layers // 2, CoarseLevel(shape.width, shape.coarse_width, shape.coarse_layers))
        last = nn.Conv2d(shape.width, shape.outputs, 3, padding=1)
        for parameter in last.parameters():
            nn.init.zeros_(parameter)
        super().__init__(nn.Conv2d(shape.features, shape.width, 3, padding=1), *body, last)
        self.shape = shape
