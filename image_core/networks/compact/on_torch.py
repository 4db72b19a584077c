"""Run the compact network with torch, on any device. This is the reference for the other engines."""

from collections.abc import Callable, Sequence
from typing import Any

import torch
from torch import Tensor

from image_core.arrays.placement import get_device, move_together
from image_core.arrays.steps import keep_alive, run_step
from image_core.device.transfer import check_sums, upload
from image_core.images import check_finite
from image_core.networks.compact import step
from image_core.networks.compact.doubler import Doubled, Floats, FrameInput, in_tiles
from image_core.networks.compact.network import CompactNetwork
from image_core.networks.compact.weights import CompactWeights

NO_NEIGHBOUR = None, None, None


def build_network(weights: CompactWeights, device: str = "cpu", dtype: str = "float32") -> CompactNetwork:
    with torch.device("meta"):
        network = CompactNetwork(weights.shape)
    uploaded = upload(list(weights.arrays.values()), device)  # without waiting: each scene may need a new network
    network.load_state_dict({key: one.clone() for key, one in zip(weights.arrays, uploaded, strict=True)}, assign=True)
    network.to(memory_format=torch.channels_last)
    return network.to(getattr(torch, dtype)).requires_grad_(False).eval()


class TorchDoubler:
    """Implement `Doubler`. convolutions: computes the network; another engine may take its place."""

    def __init__(self, network: CompactNetwork) -> None:
        self.network = network
        self.convolutions: step.Network = lambda features: network(features.to(next(network.parameters()))).float()

    def __call__(self, frame: FrameInput, tile_px: int | None = None) -> Doubled:
        weight = next(self.network.parameters())
        planes = frame.luma, frame.chroma, *(frame.previous or NO_NEIGHBOUR), *(frame.following or NO_NEIGHBOUR)
        doubled = run_step(weight.device, double_planes, self, weight.dtype, frame.temporal_bias, tile_px, planes)
        if get_device(frame.luma) is not None:
            check_sums([plane.sum() for plane in doubled])
            return doubled
        luma, chroma = move_together(doubled, None)
        return check_finite(luma), check_finite(chroma)


def double_planes(
    doubler: TorchDoubler, _: torch.dtype, temporal_bias: float, tile_px: int | None, planes: Sequence[Any]
) -> tuple[Any, Any]:
    """Double a frame, as a step for each precision. planes: the frame's, then each `Neighbour`'s."""
    shape = doubler.network.shape
    keep_alive(doubler.network.parameters())

    def warp(luma: Any, flow: Any, chroma: Any) -> list[Tensor | None]:
        return [None if one is None else step.warp(one, flow) for one in (luma, chroma if shape.restoration else None)]

    def convolve(features: Tensor) -> Tensor:
        return in_tiles(doubler.convolutions, features, torch.empty_like, tile_px, shape.reach)

    with torch.inference_mode():
        batches: list[Any] = [None if one is None else one.reshape(1, -1, *one.shape[-2:]) for one in planes]
        previous, before = warp(*batches[2:5])
        following, after = warp(*batches[5:])
        chromas = (before, after) if shape.restoration else None
        luma, chroma = step.double(convolve, batches[0], batches[1], previous, following, temporal_bias, chromas)
    # ordinary tensors, which later steps may change in place
    return luma[0, 0].clone(), chroma[0].clone(memory_format=torch.contiguous_format)


def wrap_for_arrays(network: step.Network) -> Callable[[Floats], Floats]:
    return lambda features: network(torch.from_numpy(features)).numpy()
