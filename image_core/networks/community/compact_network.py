"""Build a Compact (Real-ESRGAN's SRVGGNet) without spandrel, whose import takes as long as all other start-up."""

import math

import torch
from torch import Tensor, nn
from torch.nn import functional as F


class Compact(nn.Module):
    """Map (B, 3, H, W) in [0, 1] to the same, `scale` times as large. depth: convolutions that a PReLU follows."""

    def __init__(self, width: int, depth: int, scale: int) -> None:
        super().__init__()
        self.scale, self.body = scale, nn.ModuleList()
        for inputs in (3, *[width] * (depth - 1)):
            self.body += [nn.Conv2d(inputs, width, 3, padding=1), nn.PReLU(width)]
        self.body.append(nn.Conv2d(width, 3 * scale**2, 3, padding=1))

    def forward(self, image: Tensor) -> Tensor:
        features = image
        for layer in self.body:
            features = layer(features)
        return (F.pixel_shuffle(features, self.scale) + F.interpolate(image, scale_factor=self.scale)).clamp(0, 1)


def compact_of(state: dict[str, Tensor]) -> Compact | None:
    """Return the network in float32, if these are exactly the weights of one for RGB."""
    depth = len(state) // 3
    first, last = state.get("body.0.bias"), state.get(f"body.{2 * depth}.bias")
    if not depth or first is None or last is None or not first.numel() or last.numel() < 3:
        return None
    with torch.device("meta"):
        network = Compact(first.numel(), depth, math.isqrt(last.numel() // 3))
    if {key: one.shape for key, one in network.state_dict().items()} != {key: one.shape for key, one in state.items()}:
        return None
    network.load_state_dict({key: one.to(torch.float32, copy=True) for key, one in state.items()}, assign=True)
    return network
