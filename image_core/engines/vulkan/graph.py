"""Write a network in ncnn's format, in memory. Needs no torch.

A network is a text with a line for each layer, and the weights in the order of the lines. What the numbers of a layer
mean: https://github.com/Tencent/ncnn/blob/master/docs/developer-guide/operators.md
"""

from collections import Counter
from collections.abc import Mapping, Sequence
from typing import NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from image_core.kernel.binding import Floats

FORMAT = 7767517
"""What such a text begins with."""

FLOAT32 = bytes(4)
"""Says of the weights that follow how they are stored. Biases are always so, and go without."""

ADD = 0
MULTIPLY = 2
WHOLE = -233  # as a size: up to the end


class Layer(NamedTuple):
    """Hold a line of the text. settings: by their number. inputs, output: names of what is computed."""

    kind: str
    inputs: Sequence[str]
    output: str
    settings: Mapping[int, object]


class GraphWriter:
    """Write one network. Its inputs are called in0, in1 and so on; what its last layer gives is the result."""

    def __init__(self) -> None:
        self.layers: list[Layer] = []
        self.weights: list[bytes] = []

    def layer(self, kind: str, *inputs: str, settings: Mapping[int, object] | None = None, name: str = "") -> str:
        """Add a layer, and return the name of what it gives."""
        self.layers.append(Layer(kind, inputs, name or f"x{len(self.layers)}", settings or {}))
        return self.layers[-1].output

    def stored(self, *parts: ArrayLike | bytes) -> None:
        """Add weights of the layer that comes next."""
        for part in parts:
            self.weights.append(part if isinstance(part, bytes) else np.asarray(part, np.float32).tobytes())

    def text(self) -> str:
        """Return the lines. What several layers read has to be handed out by one of its own, a copy for each."""
        readers = Counter(name for layer in self.layers for name in layer.inputs)
        copies = {
            name: iter([f"{name}_{number}" for number in range(count)]) for name, count in readers.items() if count > 1
        }
        lines, outputs = [], 0
        for layer in self.layers:
            inputs = [next(copies[name]) if name in copies else name for name in layer.inputs]
            settings = [f"{key}={value}" for key, value in layer.settings.items()]
            words = [layer.kind, layer.output, len(inputs), 1, *inputs, layer.output, *settings]
            lines.append(" ".join(map(str, words)))
            outputs += 1
            if (count := readers[layer.output]) > 1:
                names = [f"{layer.output}_{number}" for number in range(count)]
                lines.append(" ".join(["Split", f"{layer.output}_s", "1", str(count), layer.output, *names]))
                outputs += count
        return "\n".join([str(FORMAT), f"{len(lines)} {outputs}", *lines, ""])

    def given(self, number: int) -> str:
        return self.layer("Input", name=f"in{number}")

    def conv(self, x: str, weight: Floats, bias: Floats, stride: int = 1) -> str:
        """Convolve an image, with zero padding."""
        self.stored(FLOAT32, weight, bias)
        side = weight.shape[2]
        settings = {0: len(weight), 1: side, 3: stride, 4: side // 2, 5: 1, 6: weight.size}
        return self.layer("Convolution", x, settings=settings)

    def silu(self, x: str) -> str:
        return self.layer("Swish", x)

    def add(self, one: str, other: str | float) -> str:
        return self.combine(ADD, one, other)

    def times(self, one: str, other: str | float) -> str:
        return self.combine(MULTIPLY, one, other)

    def combine(self, operation: int, one: str, other: str | float) -> str:
        if isinstance(other, str):
            return self.layer("BinaryOp", one, other, settings={0: operation})
        return self.layer("BinaryOp", one, settings={0: operation, 1: 1, 2: f"{other:e}"})

    def to_blocks(self, x: str, side: int) -> str:
        return self.layer("Reorg", x, settings={0: side})

    def from_blocks(self, x: str, side: int) -> str:
        return self.layer("PixelShuffle", x, settings={0: side})

    def take_channels(self, x: str, first: int, count: int, side: int = WHOLE) -> str:
        """Select channels. side: of the top left square that is kept."""
        return self.layer("Crop", x, settings={2: first, 3: side, 4: side, 5: count})

    def resize_like(self, x: str, like: str) -> str:
        """Resize by the nearest pixel."""
        return self.layer("Interp", x, like, settings={0: 1, 9: '"1w,1h"'})
