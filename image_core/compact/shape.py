"""Define the shape of the compact network."""

from dataclasses import dataclass

FEATURES = 32
"""Channels that the convolutions read and write for each 2 x 2 source pixels."""


@dataclass(frozen=True)
class CompactShape:
    """Count channels and residual blocks: on half the source's grid, and on a quarter of it.

    The coarse blocks run between the first `blocks // 2` fine blocks and the others.
    """

    width: int = 48
    blocks: int = 2
    coarse_width: int = 96
    coarse_blocks: int = 2

    @property
    def multiply_adds(self) -> float:
        """Return the multiply-adds of all convolutions for one source pixel."""
        fine = 18 * self.width * (FEATURES + self.blocks * self.width)
        coarse = self.coarse_width * (8 * self.width + 18 * self.coarse_blocks * self.coarse_width)
        return fine / 4 + (coarse / 16 if self.coarse_blocks else 0)
