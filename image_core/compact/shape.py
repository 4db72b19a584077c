"""Define the shape of the compact network."""

from dataclasses import dataclass

FEATURES = 32
"""Channels that the convolutions read and write for each 2 x 2 source pixels."""


@dataclass(frozen=True)
class CompactShape:
    """Count channels and layers: on half the source's grid, and on a quarter of it.

    The coarse layers run between the first `layers // 2` fine layers and the others.
    """

    width: int = 48
    layers: int = 4
    coarse_width: int = 96
    coarse_layers: int = 4

    @property
    def multiply_adds(self) -> float:
        """Return the multiply-adds of all convolutions for one source pixel."""
        fine = 9 * self.width * (2 * FEATURES + self.layers * self.width)
        coarse = self.coarse_width * (8 * self.width + 9 * self.coarse_layers * self.coarse_width)
        return fine / 4 + (coarse / 16 if self.coarse_layers else 0)
