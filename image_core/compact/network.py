"""Define the convolutions of the compact network: a U-Net of two levels."""

from torch import Tensor, nn
from torch.nn import functional as F

from image_core.autoencoder import ResidualBlock
from image_core.compact.shape import FEATURES, CompactShape


class CoarseLevel(nn.Module):
    """Add what wider blocks compute on half the grid, where a weight costs a quarter."""

    def __init__(self, width: int, coarse_width: int, blocks: int) -> None:
        super().__init__()
        self.down = nn.Conv2d(4 * width, coarse_width, 1)
        self.blocks = nn.Sequential(*(ResidualBlock(coarse_width) for _ in range(blocks)))
        self.up = nn.Conv2d(coarse_width, 4 * width, 1)

    def forward(self, features: Tensor) -> Tensor:
        return features + F.pixel_shuffle(self.up(self.blocks(self.down(F.pixel_unshuffle(features, 2)))), 2)


class CompactNetwork(nn.Sequential):
    """Map (B, 32, h, w) to the like, with even h and w; see step.py for the channels. Untrained it returns zeros."""

    def __init__(self, shape: CompactShape) -> None:
        body: list[nn.Module] = [ResidualBlock(shape.width) for _ in range(shape.blocks)]
        if shape.coarse_blocks:
            body.insert(shape.blocks // 2, CoarseLevel(shape.width, shape.coarse_width, shape.coarse_blocks))
        last = nn.Conv2d(shape.width, FEATURES, 3, padding=1)
        for parameter in last.parameters():
            nn.init.zeros_(parameter)
        super().__init__(nn.Conv2d(FEATURES, shape.width, 3, padding=1), *body, last)
        self.shape = shape
