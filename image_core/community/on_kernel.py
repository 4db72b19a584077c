"""Move a community network onto the kernel: all of it for Compact and SPAN, else the layers that it covers."""

from collections.abc import Callable
from contextlib import suppress

import torch
from torch import Tensor

from image_core.backends.kernel.engine import replace_layers
from image_core.backends.kernel.feedforward import HALF, Feedforward, candidates
from image_core.backends.kernel.library import Library
from image_core.backends.kernel.lite import on_batches
from image_core.community.compact_weights import faster_of, probe_image
from image_core.community.onnx_network import OnnxNetwork
from image_core.community.torch_network import TorchNetwork


def whole_on_kernel(network: TorchNetwork | OnnxNetwork, library: Library, int16: bool = False) -> Feedforward | None:
    """Return the kernel's version of a network, if there is one that gives the same image.

    int16: in 16-bit integers, unless this network is too sensitive to their rounding.
    """
    convs = network.convs()
    possible = candidates(library, convs)
    if not any(one.scale == network.scale for one in possible):
        return None
    agrees = comparison(network)
    exact = next((one for one in possible if agrees(unsigned(one))), None)
    if exact is None or not int16:
        return exact
    return faster_of(exact, candidates(library.with_int16(), convs)[possible.index(exact)])


def unsigned(network: Feedforward) -> Callable[..., Tensor]:
    """Return it as the model's file has it: for tensors in [0, 1]."""
    return on_batches(lambda image: network(image * 2 - 1) * HALF + HALF)


def layers_on_kernel(network: TorchNetwork, library: Library) -> bool:
    """Replace the layers that the kernel covers, and return whether the network still computes the same."""
    agrees = comparison(network)
    replace_layers(network.module, library)
    with suppress(AttributeError, RuntimeError, TypeError):  # an architecture may read its layers' weights
        return agrees(network)
    return False


def comparison(network: TorchNetwork | OnnxNetwork) -> Callable[[Callable[..., Tensor]], bool]:
    """Return a test of whether a function does what the network does now."""
    image = torch.from_numpy(probe_image(*network.probe_size)).permute(2, 0, 1)[None].contiguous()
    expected = network(image)
    return lambda other: torch.allclose(other(image), expected, atol=network.tolerance)
