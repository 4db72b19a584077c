"""Write the bundled architectures for ncnn, from their state dictionaries. Needs no torch.

Each network has one input and one output, so a call is one upload and one download.
"""

import math
from collections.abc import Mapping

import numpy as np

from image_core.engines.vulkan.graph import GraphWriter
from image_core.images import LATENT_PX
from image_core.kernel.binding import Floats
from image_core.networks.compact.weights import CompactWeights
from image_core.options.controls import Controls

State = Mapping[str, Floats]


class StateWriter(GraphWriter):
    """Write layers by their names in a state dictionary."""

    def __init__(self, state: State) -> None:
        super().__init__()
        self.state = state

    def apply(self, x: str, name: str, stride: int = 1) -> str:
        return self.conv(x, self.state[f"{name}.weight"], self.state[f"{name}.bias"], stride)

    def apply_block(self, x: str, name: str) -> str:
        inner = self.silu(self.apply(x, f"{name}.conv1"))
        return self.add(self.apply(inner, f"{name}.conv2"), x)

    def count_blocks(self, name: str) -> int:
        return sum(key.startswith(f"{name}.") and key.endswith(".conv1.bias") for key in self.state)


def write_compact(weights: CompactWeights) -> GraphWriter:
    """Write `CompactNetwork`. A network with controls reads what `pack_controls` returns."""
    graph = StateWriter(weights.arrays)
    x = graph.given(0)
    shifts = {}
    if "controls.shifts.weight" in weights.arrays:
        shifts = write_shifts(graph, x, weights)
        x = graph.take_channels(x, 0, weights.shape.features)
    fine = x
    for name in weights.shape.weights:
        if name.endswith("down"):
            fine = x
            x = graph.apply(graph.to_blocks(x, 2), name)
        elif name.endswith("up"):
            x = graph.add(graph.from_blocks(graph.apply(x, name), 2), fine)
        elif name.endswith("conv"):
            change = graph.apply(x, name)
            if shifts:
                change = graph.add(change, shifts[name])
            x = graph.add(graph.silu(change), x)
        else:
            x = graph.apply(x, name)
    return graph


def write_shifts(graph: StateWriter, packed: str, weights: CompactWeights) -> dict[str, str]:
    """Compute what `CompactWeights.folded` adds to each bias, so that one graph serves all controls."""
    state = graph.state
    controls = graph.take_channels(packed, weights.shape.features, len(Controls._fields), side=1)
    centred = graph.add(graph.times(controls, 4), -1)
    hidden = graph.conv(centred, state["controls.hidden.weight"][..., None, None], state["controls.hidden.bias"])
    matrix = state["controls.shifts.weight"][..., None, None]
    joined = graph.conv(graph.layer("ReLU", hidden), matrix, np.zeros(len(matrix), np.float32))
    shifts = {}
    first = 0
    for name, count in weights.shape.shifted.items():
        shifts[name] = graph.take_channels(joined, first, count)
        first += count
    return shifts


def pack_controls(features: Floats, controls: Controls) -> list[Floats]:
    """Return the features, (C, h, w), and a constant plane for each control."""
    values = np.array(controls, np.float32)[:, None, None]
    return [features, np.broadcast_to(values, (len(values), *features.shape[1:]))]


def write_encoder(state: State) -> GraphWriter:
    """Write `LiteAutoencoder.encode`."""
    graph = StateWriter(state)
    blocks = graph.to_blocks(graph.given(0), LATENT_PX)
    x = graph.apply(blocks, "encoder.0")
    last = graph.count_blocks("encoder") + 1
    for number in range(1, last):
        x = graph.apply_block(x, f"encoder.{number}")
    graph.add(graph.apply(blocks, "projection"), graph.apply(x, f"encoder.{last}"))
    return graph


def write_decoder(state: State) -> GraphWriter:
    """Write `LiteAutoencoder.decode_unclamped`, for what `pack_latent` returns."""
    graph = StateWriter(state)
    cell_px = math.isqrt(len(state["to_patch.bias"]) // 3)
    packed = graph.given(0)
    image = graph.take_channels(packed, 0, 3)
    latent = graph.take_channels(graph.to_blocks(packed, LATENT_PX), 3 * LATENT_PX**2, len(state["projection.bias"]))
    x = graph.from_blocks(graph.apply(latent, "from_latent"), LATENT_PX // cell_px)
    x = graph.add(x, graph.apply(graph.to_blocks(image, cell_px), "from_image"))
    for number in range(graph.count_blocks("decoder")):
        x = graph.apply_block(x, f"decoder.{number}")
    detail = graph.from_blocks(graph.apply(x, "to_patch"), cell_px)
    graph.add(graph.times(detail, 0.1), image)
    return graph


def pack_latent(latent: Floats, image: Floats) -> list[Floats]:
    """Return the image, (3, H, W), and the latent, (C, H/8, W/8), pixel-shuffled to the same size."""
    channels, rows, columns = latent.shape
    padded = np.pad(latent, ((0, -channels % LATENT_PX**2), (0, 0), (0, 0)))
    blocks = padded.reshape(-1, LATENT_PX, LATENT_PX, rows, columns)
    return [image, blocks.transpose(0, 3, 1, 4, 2).reshape(-1, *image.shape[1:])]


def write_conv_unet(state: State) -> GraphWriter:
    """Write `ConvUNet.forward`."""
    graph = StateWriter(state)
    graph.apply(write_level(graph, graph.apply(graph.given(0), "conv_in"), 0), "conv_out")
    return graph


def write_level(graph: StateWriter, x: str, level: int) -> str:
    x = graph.apply_block(x, f"down.{level}")
    if f"halve.{level}.bias" in graph.state:
        coarse = write_level(graph, graph.apply(x, f"halve.{level}", stride=2), level + 1)
        x = graph.add(x, graph.resize_like(graph.apply(coarse, f"narrow.{level}"), x))
    return graph.apply_block(x, f"up.{level}")
