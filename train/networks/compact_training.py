"""Build what the training of a restoration network needs besides its convolutions."""

from typing import Any

import torch
from torch import Tensor, nn

from image_core.errors import RecipeError
from image_core.networks.compact.network import CoarseLevel, CompactNetwork, Layer
from image_core.networks.compact.shape import CONTROL_WIDTH, CompactShape
from image_core.options.controls import Controls


class ControlNetwork(nn.Module):
    """Map the controls to a shift of every layer's bias. For fixed controls the shifts fold into the weights."""

    def __init__(self, shape: CompactShape) -> None:
        super().__init__()
        self.sizes = list(shape.shifted.values())
        self.hidden = nn.Linear(len(Controls._fields), CONTROL_WIDTH)
        self.shifts = nn.Linear(CONTROL_WIDTH, sum(self.sizes), bias=False)
        nn.init.zeros_(self.shifts.weight)

    def shift(self, network: CompactNetwork, controls: Tensor) -> None:
        """Set the shifts for the next calls of `network`. controls: (B, 4)."""
        shifts = self.shifts(self.hidden(4 * controls - 1).relu())[..., None, None].split(self.sizes, 1)
        layers = [module for module in network.modules() if isinstance(module, Layer)]
        for layer, shift in zip(layers, shifts, strict=True):
            layer.shift = shift


@torch.no_grad()
def grown(small: CompactNetwork, shape: CompactShape) -> CompactNetwork:
    """Return a wider and deeper network that computes the same. Raises RecipeError if `shape` is smaller."""
    if any(getattr(shape, name) < size for name, size in vars(small.shape).items()):
        raise RecipeError(f"[compact] is smaller than the network that it starts from, {small.shape}")
    large = CompactNetwork(shape)
    for old, new in zip(convolutions(small), convolutions(large), strict=True):
        for layer in new[len(old) :]:  # a layer of zeros adds nothing
            layer.weight.zero_()
            layer.bias.zero_()
        for source, layer in zip(old, new, strict=False):
            outputs, inputs = source.weight.shape[:2]
            layer.weight[:outputs] = 0  # new channels are computed, but not yet read
            layer.weight[:outputs, :inputs], layer.bias[:outputs] = source.weight, source.bias
    return large


def convolutions(network: CompactNetwork) -> list[list[Any]]:
    """Return the convolutions by place: first and last, fine ones before and after the coarse level, and its own."""
    first, *body, last = network
    fine, half = [part.conv for part in body if isinstance(part, Layer)], network.shape.layers // 2
    coarse = [part for part in body if isinstance(part, CoarseLevel)]
    inner = [layer.conv for level in coarse for layer in level.layers]
    return [[first, last], fine[:half], fine[half:], [end for level in coarse for end in (level.down, level.up)], inner]
