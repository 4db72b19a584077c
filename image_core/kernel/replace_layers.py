"""Replace the layers of torch modules with the kernel's, wherever it has what a layer needs."""

from collections.abc import Callable
from typing import cast

from humanize import naturalsize
from torch import nn

from image_core.device.free_memory import free_ram
from image_core.generator import Generator, KLAutoencoder
from image_core.kernel.choice import NO_KERNEL
from image_core.kernel.layers import Convolution, LeanConvolution, Projection, fits
from image_core.kernel.library import Library
from image_core.kernel.usable import load_library

GROWTH = 64 / 9
"""How much more the weights of a 3x3 convolution take as the kernel wants them."""

LEAN_WEIGHTS = 9 * 512 * 512
"""From this size on a layer keeps its weights as they are: in Stable Diffusion's VAE that saves 1.7 GB."""


def use_kernel_for_generator(generator: Generator, report: Callable[[str], None]) -> str:
    """Replace the layers of a generator in float32 on a CPU, and return what decides how they round.

    Where the library cannot be used, or memory does not hold what it needs, nothing changes, and `report` is told. Of
    Stable Diffusion the UNet stays torch's: its weights would take seven times the memory.
    """
    library, autoencoder = load_library(report), cast(nn.Module, generator.autoencoder)
    if library is None:
        return NO_KERNEL
    if not isinstance(autoencoder, KLAutoencoder):
        replace_layers(generator.unet, library)
    elif not has_room_for(autoencoder, report):
        return NO_KERNEL
    replace_layers(autoencoder, library)
    return library.version


def use_kernel_for_narrow_layers(network: nn.Module, report: Callable[[str], None]) -> str:
    """Do the same for the convolutions of any network, except the widest.

    Transformed, their weights would take seven times the memory, and at a UNet's coarse levels gain little.
    """
    convolutions = {name: layer for name, layer in network.named_modules() if isinstance(layer, nn.Conv2d)}
    narrow = {name: layer for name, layer in convolutions.items() if fits(layer) and not is_lean(layer)}
    library = load_library(report)
    if library is None or not has_room_for(nn.ModuleList(narrow.values()), report):
        return NO_KERNEL
    for name, layer in narrow.items():
        network.set_submodule(name, Convolution(layer, library))
    return library.version


def has_room_for(network: nn.Module, report: Callable[[str], None]) -> bool:
    if (needed := count_kernel_bytes(network)) > free_ram() / 3:
        report(f"the kernel needs {naturalsize(needed)}, more than a third of the free memory, so torch is used")
        return False
    return True


def count_kernel_bytes(network: nn.Module) -> float:
    """Return how much memory the weights of a network take as the kernel wants them."""
    layers = [layer for layer in network.modules() if isinstance(layer, nn.Conv2d) and fits(layer)]
    return sum(layer.weight.nbytes * (1 if is_lean(layer) else GROWTH) for layer in layers)


def is_lean(layer: nn.Conv2d) -> bool:
    return layer.kernel_size == (3, 3) and layer.weight.numel() >= LEAN_WEIGHTS


def replace_layers(parent: nn.Module, library: Library) -> None:
    """Put the kernel in the place of all layers of a module that it covers."""
    for name, layer in list(parent.named_children()):
        if isinstance(layer, nn.Conv2d) and fits(layer):
            setattr(parent, name, (LeanConvolution if is_lean(layer) else Convolution)(layer, library))
        elif isinstance(layer, nn.Linear) and fits(layer):
            setattr(parent, name, Projection(layer, library))
        else:
            replace_layers(layer, library)


def use_kernel(network: nn.Module) -> None:
    """Do as `replace_layers` with the library of this machine, where that is usable."""
    if library := load_library(lambda _: None):
        replace_layers(network, library)
