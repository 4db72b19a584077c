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

INT16_ERROR = 0.5 / 255
"""The largest RMS error that 16-bit integers may cause on the test image: 0.05 dB at a PSNR of 35 dB."""


class KernelNetwork:
    """Map (1, 3, H, W) in [-1, 1] to the same, larger."""

    def __init__(self, network: Feedforward) -> None:
        self.network = network
        # up to four images of features, and a few of the output in float32
        self.bytes_per_pixel = 16 * network.width // network.scale**2 + 60

    def __call__(self, image: Tensor) -> Tensor:
        return torch.from_numpy(self.network(image[0].permute(1, 2, 0).contiguous().numpy())).permute(2, 0, 1)[None]

    def unsigned(self, image: Tensor) -> Tensor:
        """Do the same in [0, 1], as the model's file does."""
        return self(image * 2 - 1) / 2 + 0.5


def whole_on_kernel(network: TorchNetwork | OnnxNetwork, library: Library, int16: bool = False) -> KernelNetwork | None:
    """Return the kernel's version of a network, if there is one that gives the same image.

    int16: in 16-bit integers, unless this network is too sensitive to their rounding.
    """
    convs = network.convs()
    possible = [KernelNetwork(one) for one in candidates(library, convs)]
    if not any(one.network.scale == network.scale for one in possible):
        return None
    agrees = comparison(network)
    exact = next((one for one in possible if agrees(one.unsigned)), None)
    if exact is None or not int16:
        return exact
    rounded = KernelNetwork(candidates(library.with_int16(), convs)[possible.index(exact)])
    image = probe_image(network)
    error = (rounded.unsigned(image) - exact.unsigned(image)).square().mean().sqrt()
    return rounded if error < INT16_ERROR else exact


def layers_on_kernel(network: TorchNetwork, library: Library) -> bool:
    """Replace the layers that the kernel covers, and return whether the network still computes the same."""
    agrees = comparison(network)
    replace_layers(network.module, library)
    with suppress(AttributeError, RuntimeError, TypeError):  # an architecture may read its layers' weights
        return agrees(network)
    return False


def comparison(network: TorchNetwork | OnnxNetwork) -> Callable[[Callable[..., Tensor]], bool]:
    """Return a test of whether a function does what the network does now."""
    image = probe_image(network)
    expected = network(image)
    return lambda other: torch.allclose(other(image), expected, atol=network.tolerance)


def probe_image(network: TorchNetwork | OnnxNetwork) -> Tensor:
    """Return waves of all brightnesses and colours, in [0, 1]."""
    rows, columns = (torch.arange(side) for side in network.probe_size)
    phases = 0.21 * rows[:, None] + 0.13 * columns + 0.6 * torch.arange(3)[:, None, None]
    return (0.5 + 0.35 * phases.sin() + 0.1 * (0.9 * columns).sin() * (0.7 * rows[:, None]).cos())[None]
