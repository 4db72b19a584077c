"""Run the compact network with torch, on any device. This is the reference for the other engines."""

from collections.abc import Callable

import numpy as np
import torch
from torch import Tensor

from image_core.device.transfer import upload_flat
from image_core.images import check_finite
from image_core.networks.compact import step
from image_core.networks.compact.doubler import Doubled, Floats, FrameInput, Neighbour, in_tiles
from image_core.networks.compact.network import CompactNetwork
from image_core.networks.compact.weights import CompactWeights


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
        shape, there = self.network.shape, self.upload_planes(frame)

        def warp(neighbour: Neighbour | None, plane: Floats | None) -> Tensor | None:
            return step.warp(there[id(plane)], there[id(neighbour.flow)]) if neighbour and plane is not None else None

        def convolve(features: Tensor) -> Tensor:
            return in_tiles(self.convolutions, features, torch.empty_like, tile_px, shape.reach)

        neighbours = frame.previous, frame.following
        previous, following = (warp(one, one.luma) if one else None for one in neighbours)
        before, after = (warp(one, one.chroma) if one and shape.restoration else None for one in neighbours)
        planes = (there[id(frame.luma)], there[id(frame.chroma)])
        chromas = (before, after) if shape.restoration else None
        made = step.double(convolve, *planes, previous, following, frame.temporal_bias, chromas)
        packed = check_finite(torch.cat([plane.flatten() for plane in made]).cpu().numpy())
        luma, chroma = np.split(packed, [made[0].numel()])
        result = luma.reshape(made[0].shape[2:]), chroma.reshape(made[1].shape[1:])
        frame.buffers["state"] = list(zip(result, made, strict=True))
        return result

    def upload_planes(self, frame: FrameInput) -> dict[int, Tensor]:
        """Return each plane on the device, by the identity of its array. The last result is still there."""
        there = {id(array): tensor for array, tensor in frame.buffers.get("state", ())}
        planes = frame.luma, frame.chroma, *(frame.previous or ()), *(frame.following or ())
        missing = [plane for plane in planes if plane is not None and id(plane) not in there]
        packed = upload_flat(missing, next(self.network.parameters()).device)
        for plane, part in zip(missing, packed.split([plane.size for plane in missing]), strict=True):
            there[id(plane)] = part.reshape(1, -1, *plane.shape[-2:])
        return there


def wrap_for_arrays(network: step.Network) -> Callable[[Floats], Floats]:
    return lambda features: network(torch.from_numpy(features)).numpy()
