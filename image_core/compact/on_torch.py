"""Run the compact network with torch, on any device. This is the reference for the other engines."""

from collections.abc import Callable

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

        def upload(array: Floats) -> Tensor:
            return torch.from_numpy(array).reshape(1, -1, *array.shape[-2:]).to(device)

        def warped(neighbour: Neighbour | None) -> Tensor | None:
            return None if neighbour is None else step.warp(*map(upload, neighbour))

        def tiled(features: Tensor) -> Tensor:
            return in_tiles(self.convolutions, features, torch.empty_like, tile_px, reach)

        neighbours = warped(frame.previous), warped(frame.following)
        luma, chroma = step.double(tiled, upload(frame.luma), upload(frame.chroma), *neighbours, frame.temporal_bias)
        check_result(luma)
        return luma[0, 0].cpu().numpy(), chroma[0].cpu().numpy()


def on_arrays(network: step.Network) -> Callable[[Floats], Floats]:
    return lambda features: network(torch.from_numpy(features)).numpy()


def luma_doubler(doubler: Doubler, tile_px: int | None = None) -> Callable[[Tensor, Tensor], Tensor]:
    """Return what `double_rgb` needs, for a batch of one."""

    def double(luma: Tensor, chroma: Tensor) -> Tensor:
        frame = FrameInput(luma[0, 0].contiguous().cpu().numpy(), chroma[0].contiguous().cpu().numpy())
        return torch.from_numpy(doubler(frame, tile_px)[0])[None, None].to(luma.device)

    return double
