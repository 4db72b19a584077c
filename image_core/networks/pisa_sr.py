"""Run PiSA-SR: OSEDiff's step with two sets of adapters, one that restores and one that generates detail.

Sun, Wu, Ma, Liu, Yi and Zhang, "Pixel-level and Semantic-level Adjustable Super-resolution: A Dual-LoRA Approach".
"""

import copy
from dataclasses import replace
from typing import Any

from torch import Tensor, nn
from torch.nn import functional as F

from image_core.generator import Generator
from image_core.lora import LoraWeights
from image_core.step import Conditioning, Tiling, apply_whole, is_constant


class DualLoraGenerator(Generator):
    """Weigh the restoration by `Conditioning.fidelity`, and the detail on top of it by `Conditioning.strength`.

    merged: a generator with both sets merged into its UNet.
    detail: the second set, at the scale at which it was merged.
    """

    def __init__(self, merged: Generator, detail: LoraWeights) -> None:
        schedule = merged.alpha_bar, merged.timestep, merged.prediction
        super().__init__(merged.autoencoder, merged.unet, *schedule)
        self.without_detail = Generator(merged.autoencoder, subtract_adapters(merged.unet, detail), *schedule)

    def restore_latent(self, latent: Tensor, conditioning: Conditioning, tiling: Tiling = apply_whole) -> Tensor:
        """Combine two UNet calls, as the makers do; scaling the adapters instead would give another result."""
        if is_constant(conditioning.strength, conditioning.fidelity):  # the call without detail cancels out
            return super().restore_latent(latent, conditioning, tiling)
        full_strength = replace(conditioning, strength=1.0)
        restored = self.without_detail.restore_latent(latent, full_strength, tiling)
        result = self.as_clean(latent).lerp(restored, conditioning.fidelity)
        if is_constant(conditioning.strength, 0):
            return result
        detailed = super().restore_latent(latent, full_strength, tiling)
        return result + conditioning.strength * (detailed - restored)


def subtract_adapters(unet: nn.Module, adapters: LoraWeights) -> Any:
    """Return a UNet that computes as if these adapters had not been merged. It shares all weights with `unet`."""
    substitutes: dict[int, Any] = {id(parameter): parameter for parameter in unet.parameters()}
    for name, (down, up) in adapters.pairs.items():
        layer = unet.get_submodule(name)
        substitutes[id(layer)] = WithoutAdapter(layer, down, adapters.scale * up)
    return copy.deepcopy(unet, substitutes)


class WithoutAdapter(nn.Module):
    """Subtract a low-rank adapter from the output of the linear layer or convolution that it was merged into."""

    def __init__(self, layer: Any, down: Tensor, up: Tensor) -> None:
        super().__init__()
        self.layer = layer
        self.down = nn.Parameter(down)
        self.up = nn.Parameter(up)

    def forward(self, features: Tensor) -> Tensor:
        layer = self.layer
        # the UNet's last layer stays in float32, and so do all after an overflow
        features, down, up = (tensor.to(layer.weight.dtype) for tensor in (features, self.down, self.up))
        if isinstance(layer, nn.Linear):
            return layer(features) - F.linear(F.linear(features, down), up)
        return layer(features) - F.conv2d(F.conv2d(features, down, None, layer.stride, layer.padding), up)
