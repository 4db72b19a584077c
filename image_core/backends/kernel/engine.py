"""Let a model compute on a CPU with the kernel, wherever it has what a layer needs."""

from collections.abc import Callable
from typing import Any

from torch import nn

from image_core.autoencoder import LiteAutoencoder, ResidualBlock
from image_core.backends.kernel.binding import CHANNELS
from image_core.backends.kernel.choice import NO_KERNEL
from image_core.backends.kernel.layers import Convolution, LeanConvolution, Projection, fits
from image_core.backends.kernel.library import Library
from image_core.backends.kernel.lite import KernelBlock, KernelLayer, is_covered, kernel_autoencoder, kernel_unet
from image_core.backends.kernel.usable import usable_library
from image_core.device.free_memory import free_ram
from image_core.generator import Generator, KLAutoencoder
from image_core.unets.conv import ConvUNet
from image_core.unets.small import ResidualLayer

GROWTH = 64 / 9
"""How much more the weights of a 3x3 convolution take as the kernel wants them."""

LEAN_WEIGHTS = 9 * 512 * 512
"""From this size on a layer keeps its weights as they are: in Stable Diffusion's VAE that saves 1.7 GB."""


def with_kernel(generator: Generator, report: Callable[[str], None]) -> tuple[Generator, str]:
    """Return a generator that computes the same with the kernel, and what decides how that rounds.

    The given one, in float32 on a CPU, is used up. Where the library cannot be used, or memory does not hold what it
    needs, it comes back as it is, and `report` is told. Of Stable Diffusion the UNet stays torch's: its weights would
    take seven times the memory.
    """
    library = usable_library(report)
    if library is None:
        return generator, NO_KERNEL
    autoencoder = generator.autoencoder
    unet: Any = generator.unet
    if isinstance(unet, ConvUNet) and not any(n % CHANNELS for n in (unet.config.in_channels, *unet.config.widths)):
        unet = kernel_unet(unet, library, generator.timestep)
    elif not isinstance(autoencoder, KLAutoencoder):
        replace_layers(unet, library)
    elif (needed := bytes_for(autoencoder)) > free_ram() / 3:
        report(f"the kernel needs {needed / 1e9:.1f} GB, more than a third of the free memory, so torch is used")
        return generator, NO_KERNEL
    if isinstance(autoencoder, LiteAutoencoder) and is_covered(autoencoder):
        autoencoder = kernel_autoencoder(autoencoder, library)
    elif isinstance(autoencoder, nn.Module):
        replace_layers(autoencoder, library)
    made = Generator(autoencoder, unet, generator.alpha_bar, generator.timestep)
    return made, library.version


def bytes_for(network: nn.Module) -> float:
    """Return how much memory the weights of a network take as the kernel wants them."""
    layers = [layer for layer in network.modules() if isinstance(layer, nn.Conv2d) and fits(layer)]
    return sum(layer.weight.nbytes * (1 if is_lean(layer) else GROWTH) for layer in layers)


def is_lean(layer: nn.Conv2d) -> bool:
    return layer.kernel_size == (3, 3) and layer.weight.numel() >= LEAN_WEIGHTS


def replace_layers(parent: nn.Module, library: Library) -> None:
    """Put the kernel in the place of all layers of a module that it covers."""
    for name, layer in list(parent.named_children()):
        if isinstance(layer, ResidualLayer) and fits(layer.conv1):
            setattr(parent, name, KernelLayer(layer, library))
        elif isinstance(layer, ResidualBlock) and fits(layer.conv1):
            setattr(parent, name, KernelBlock(layer, library))
        elif isinstance(layer, nn.Conv2d) and fits(layer):
            setattr(parent, name, (LeanConvolution if is_lean(layer) else Convolution)(layer, library))
        elif isinstance(layer, nn.Linear) and fits(layer):
            setattr(parent, name, Projection(layer, library))
        else:
            replace_layers(layer, library)


def use_kernel(network: nn.Module) -> None:
    """Do as `replace_layers` with the library of this machine, where that is usable."""
    if library := usable_library(lambda _: None):
        replace_layers(network, library)
