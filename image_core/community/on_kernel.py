"""Move a community network onto the kernel: all of it for Compact and SPAN, else the layers that it covers."""

from collections.abc import Callable
from contextlib import suppress

import torch
from torch import Tensor

from image_core.backends.kernel.engine import replace_layers
from image_core.backends.kernel.feedforward import Feedforward, candidates
from image_core.backends.kernel.library import Library
from image_core.community.onnx_network import OnnxNetwork
from image_core.community.torch_network import TorchNetwork


class KernelNetwork:
    """Map (1, 3, H, W) in [-1, 1] to the same, larger."""

    def __init__(self, network: Feedforward) -> None:
        self.network = network
        # up to four images of features, and a few of the output in float32
        self.bytes_per_pixel = 16 * network.width // network.scale**2 + 60

    def __call__(self, image: Tensor) -> Tensor:
        return torch.from_numpy(self.network(image[0].permute(1, 2, 0).contiguous().numpy())).permute(2, 0, 1)[None]


def whole_on_kernel(network: TorchNetwork | OnnxNetwork, library: Library) -> KernelNetwork | None:
    """Return the kernel's version of a network, if there is one that gives the same image."""
    possible = [KernelNetwork(one) for one in candidates(library, network.convs()) if one.scale == network.scale]
    if not possible:
        return None
    agrees = comparison(network)
    return next((one for one in possible if agrees(lambda image, one=one: one(image * 2 - 1) / 2 + 0.5)), None)


def layers_on_kernel(network: TorchNetwork, library: Library) -> bool:
    """Replace the layers that the kernel covers, and return whether the network still computes the same."""
    agrees = comparison(network)
    replace_layers(network.module, library)
    with suppress(AttributeError, RuntimeError, TypeError):  # an architecture may read its layers' weights
        return agrees(network)
    return False


def comparison(network: TorchNetwork | OnnxNetwork) -> Callable[[Callable[..., Tensor]], bool]:
    """Return a test of whether a function does what the network does now, on waves of all brightnesses and colours."""
    rows, columns = (torch.arange(side) for side in network.probe_size)
    phases = 0.21 * rows[:, None] + 0.13 * columns + 0.6 * torch.arange(3)[:, None, None]
    image = (0.5 + 0.35 * phases.sin() + 0.1 * (0.9 * columns).sin() * (0.7 * rows[:, None]).cos())[None]
    expected = network(image)
    return lambda other: torch.allclose(other(image), expected, atol=network.tolerance)
