"""Define the shape of the compact network, and the planes that it reads."""

from dataclasses import dataclass

FEATURES = 32
"""Channels that the convolutions read and write for each 2 x 2 source pixels."""

CHROMA_FEATURES = 16
"""Further channels of a restoration network, for the chroma of neighbouring frames. Not all are used."""

TO_YUV = ((46.559, 156.629, 15.812), (-25.664, -86.336, 112.0), (112.0, -101.73, -10.27))
BLACK = (16.0, 128.0, 128.0)
"""From RGB in [0, 1] to 8-bit BT.709 of limited range, as most of the training data is."""

CONTROL_WIDTH = 32
"""Hidden units between the controls and the biases that they shift."""


@dataclass(frozen=True)
class CompactShape:
    """Count channels and layers: on half the source's grid, and on a quarter of it.

    The coarse layers run between the first `layers // 2` fine layers and the others.
    restoration: the controls shift the bias of every layer, and chroma is recurrent like luma.
    """

    width: int = 48
    layers: int = 4
    coarse_width: int = 96
    coarse_layers: int = 4
    restoration: bool = False

    @property
    def features(self) -> int:
        return FEATURES + CHROMA_FEATURES * self.restoration

    @property
    def outputs(self) -> int:
        return self.features

    @property
    def shifted(self) -> dict[str, int]:
        """Return the channels of each convolution whose bias the controls shift, in the order of use."""
        return {name: sides[0] for name, sides in self.weights.items() if name.endswith("conv")}

    @property
    def weights(self) -> dict[str, tuple[int, int, int, int]]:
        """Return the shape of each convolution's weights by its name in `CompactNetwork`, in the order of use."""
        fine, coarse = self.width, self.coarse_width
        body = [{"conv": (fine, fine, 3, 3)}] * self.layers
        if self.coarse_layers:
            layers = {f"layers.{number}.conv": (coarse, coarse, 3, 3) for number in range(self.coarse_layers)}
            body.insert(self.layers // 2, {"down": (coarse, 4 * fine, 1, 1), **layers, "up": (4 * fine, coarse, 1, 1)})
        inner = {f"{number}.{name}": shape for number, part in enumerate(body, 1) for name, shape in part.items()}
        return {"0": (fine, self.features, 3, 3), **inner, str(len(body) + 1): (self.outputs, fine, 3, 3)}

    @property
    def reach(self) -> int:
        """Return how many cells away an input can change an output, rounded up to an even number."""
        return (self.layers + 2 * self.coarse_layers + 4) // 2 * 2

    @property
    def multiply_adds(self) -> float:
        """Return the multiply-adds of all convolutions for one source pixel."""
        fine = 9 * self.width * (self.features + self.outputs + self.layers * self.width)
        coarse = self.coarse_width * (8 * self.width + 9 * self.coarse_layers * self.coarse_width)
        return fine / 4 + (coarse / 16 if self.coarse_layers else 0)
