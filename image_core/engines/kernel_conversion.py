"""Move a community network onto the kernel: all of it for Compact and SPAN, else the layers that it covers."""

from collections.abc import Callable
from contextlib import suppress

import torch
from torch import Tensor

from image_core.device.transfer import upload_images
from image_core.kernel.binding import Binding
from image_core.kernel.feedforward import Feedforward, candidates
from image_core.kernel.replace_layers import use_kernel
from image_core.networks.community.compact_weights import choose_faster, draw_probe_image
from image_core.networks.community.onnx_network import OnnxNetwork
from image_core.networks.community.torch_network import TorchNetwork


def convert_whole(network: TorchNetwork | OnnxNetwork, library: Binding, int16: bool = False) -> Feedforward | None:
    """Return the kernel's version of a network, if there is one that gives the same image.

    int16: in 16-bit integers, unless this network is too sensitive to their rounding.
    """
    convs = network.convs()
    possible = candidates(library, convs)
    if not any(one.scale == network.scale for one in possible):
        return None
    agrees = make_comparison(network)
    exact = next((one for one in possible if agrees(wrap_for_tensors(one))), None)
    if exact is None or not int16:
        return exact
    return choose_faster(exact, candidates(library.with_int16(), convs)[possible.index(exact)])


def wrap_for_tensors(network: Feedforward) -> Callable[..., Tensor]:
    """Return it as the model's file has it: for tensors in [0, 1]."""
    return lambda image: upload_images([network(image[0].permute(1, 2, 0).numpy() * 2 - 1)], image.device) / 2 + 0.5


def convert_layers(network: TorchNetwork) -> bool:
    """Replace the layers that the kernel covers, and return whether the network still computes the same."""
    agrees = make_comparison(network)
    use_kernel(network.module)
    with suppress(AttributeError, RuntimeError, TypeError):  # an architecture may read its layers' weights
        return agrees(network)
    return False


def make_comparison(network: TorchNetwork | OnnxNetwork) -> Callable[[Callable[..., Tensor]], bool]:
    """Return a test of whether a function does what the network does now."""
    image = torch.from_numpy(draw_probe_image(*network.probe_size)).permute(2, 0, 1)[None].contiguous()
    expected = network(image)
    return lambda other: torch.allclose(other(image), expected, atol=network.tolerance)
