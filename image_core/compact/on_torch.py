"""Run the compact network with torch, on any device. This is the reference for the other engines."""

from collections.abc import Callable
from typing import Any, cast

import torch
from torch import Tensor

from image_core.compact import step
from image_core.compact.doubler import Doubled, Doubler, Floats, FrameInput, Neighbour, in_tiles
from image_core.compact.network import CompactNetwork
from image_core.compact.weights import CompactWeights
from image_core.device.precision import check_result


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

    @torch.inference_mode()
    def __call__(self, frame: FrameInput, tile_px: int | None = None) -> Doubled:
        device, reach = next(self.network.parameters()).device, self.network.shape.reach

        def upload(plane: Any) -> Tensor:
            tensor = plane if frame.on_device else torch.from_numpy(plane).to(device)
            return tensor.reshape(1, -1, *plane.shape[-2:])

        def warped(neighbour: Neighbour | None) -> Tensor | None:
            return None if neighbour is None else step.warp(upload(neighbour.luma), upload(neighbour.flow))

        def warped_chroma(neighbour: Neighbour | None) -> Tensor | None:
            if neighbour is None or neighbour.chroma is None:
                return None
            return step.warp(upload(neighbour.chroma), upload(neighbour.flow))

        def tiled(features: Tensor) -> Tensor:
            return in_tiles(self.convolutions, features, torch.empty_like, tile_px, reach)

        neighbours = warped(frame.previous), warped(frame.following)
        restores = self.network.shape.restoration
        colours = (warped_chroma(frame.previous), warped_chroma(frame.following)) if restores else None
        planes = upload(frame.luma), upload(frame.chroma)
        luma, chroma = step.double(tiled, *planes, *neighbours, frame.temporal_bias, colours)
        if frame.on_device:
            return cast(Doubled, (luma[0, 0], chroma[0]))
        check_result(luma)
        return luma[0, 0].cpu().numpy(), chroma[0].cpu().numpy()


def on_arrays(network: step.Network) -> Callable[[Floats], Floats]:
    return lambda features: network(torch.from_numpy(features)).numpy()


def on_tensors(doubler: Doubler, luma: Tensor, chroma: Tensor, tile_px: int | None = None) -> tuple[Tensor, Tensor]:
    """Double a batch of one frame that has no neighbours."""
    if luma.device.type != "cpu":
        planes = doubler(FrameInput(*cast(Doubled, (luma[0, 0], chroma[0])), on_device=True), tile_px)
        return cast(Tensor, planes[0])[None, None], cast(Tensor, planes[1])[None]
    frame = FrameInput(luma[0, 0].contiguous().numpy(), chroma[0].contiguous().numpy())
    doubled_luma, doubled_chroma = map(torch.from_numpy, doubler(frame, tile_px))
    return doubled_luma[None, None], doubled_chroma[None]


def luma_doubler(doubler: Doubler, tile_px: int | None = None) -> Callable[[Tensor, Tensor], Tensor]:
    """Return what `double_rgb` needs, for a batch of one."""
    return lambda luma, chroma: on_tensors(doubler, luma, chroma, tile_px)[0]
