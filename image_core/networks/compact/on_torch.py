"""Run the compact network with torch, on any device. This is the reference for the other engines."""

from collections.abc import Callable
from functools import partial
from typing import Any

import torch
from torch import Tensor

from image_core.arrays.placement import get_device, move, to_host
from image_core.device.graphs import Replayed
from image_core.device.transfer import check_result
from image_core.images import check_finite
from image_core.networks.compact import step
from image_core.networks.compact.doubler import Doubled, Floats, FrameInput, in_tiles
from image_core.networks.compact.network import CompactNetwork
from image_core.networks.compact.shape import CompactShape
from image_core.networks.compact.weights import CompactWeights

NO_NEIGHBOUR = None, None, None


def build_network(weights: CompactWeights, device: str = "cpu", dtype: str = "float32") -> CompactNetwork:
    with torch.device("meta"):
        network = CompactNetwork(weights.shape)
    network.load_state_dict({key: torch.tensor(value) for key, value in weights.arrays.items()}, assign=True)
    network.to(memory_format=torch.channels_last)
    return network.to(device, getattr(torch, dtype)).requires_grad_(False).eval()


class TorchDoubler:
    """Implement `Doubler`. convolutions: computes the network; another engine may take its place."""

    def __init__(self, network: CompactNetwork) -> None:
        self.network = network
        self.convolutions: step.Network = lambda features: network(features.to(next(network.parameters()))).float()
        self.graphs: dict[tuple[float, int | None], Replayed] = {}

    def __call__(self, frame: FrameInput, tile_px: int | None = None) -> Doubled:
        device = next(self.network.parameters()).device
        planes = frame.luma, frame.chroma, *(frame.previous or NO_NEIGHBOUR), *(frame.following or NO_NEIGHBOUR)
        double: Callable[..., Tensor] = partial(
            double_planes, self.convolutions, self.network.shape, frame.temporal_bias, tile_px
        )
        if all(plane is not None for plane in planes):  # a still, or an end of a scene, is not worth a graph
            key = frame.temporal_bias, tile_px
            if key not in self.graphs:
                self.graphs[key] = Replayed(double, self.network.parameters())
            double = self.graphs[key]
        with torch.inference_mode():
            packed = double(
                *(None if one is None else move(one, device).reshape(1, -1, *one.shape[-2:]) for one in planes)
            )
        result: Any
        if get_device(frame.luma) is None:
            result = check_finite(to_host(packed))
        else:
            check_result(packed[None])
            result = packed.clone()  # an ordinary tensor, which later steps may change in place
        height, width = frame.luma.shape
        return result[:4].reshape(2 * height, 2 * width), result[4:]


def double_planes(
    network: step.Network, shape: CompactShape, temporal_bias: float, tile_px: int | None, *planes: Any
) -> Tensor:
    """Return the new luma and chroma as one tensor, (6, H, W). planes: the frame's, then each `Neighbour`'s."""

    def warp(luma: Any, flow: Any, chroma: Any) -> list[Tensor | None]:
        return [None if one is None else step.warp(one, flow) for one in (luma, chroma if shape.restoration else None)]

    def convolve(features: Tensor) -> Tensor:
        return in_tiles(network, features, torch.empty_like, tile_px, shape.reach)

    previous, before = warp(*planes[2:5])
    following, after = warp(*planes[5:])
    chromas = (before, after) if shape.restoration else None
    luma, chroma = step.double(convolve, planes[0], planes[1], previous, following, temporal_bias, chromas)
    return torch.cat([luma.reshape(4, *chroma.shape[2:]), chroma[0]])


def wrap_for_arrays(network: step.Network) -> Callable[[Floats], Floats]:
    return lambda features: network(torch.from_numpy(features)).numpy()
