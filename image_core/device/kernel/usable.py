"""Load the library of this processor, and try it before anything is trusted to it."""

import functools
from collections.abc import Callable

import torch
from torch import nn

from image_core.device.kernel.choice import find_kernel
from image_core.device.kernel.layers import Convolution
from image_core.device.kernel.library import CHANNELS, Library


def usable_library(report: Callable[[str], None]) -> Library | None:
    """Return the library for this processor, tried; None where it cannot be used, of which `report` is told."""
    kernel = find_kernel()
    try:
        if kernel is None:
            raise OSError("none was built for this CPU")
        library = Library(kernel)
        check(library)
    except (OSError, AttributeError, ArithmeticError) as error:
        report(f"the kernel's library cannot be used ({error}), so torch computes, more slowly; reinstall to fix it")
        return None
    return library


@functools.cache
def kernel() -> Library | None:
    """Return the library of this machine, or None; who computes a model with it says what is wrong."""
    return usable_library(lambda _: None)


def check(library: Library) -> None:
    """Compute one layer and compare it with torch's. Raises ArithmeticError for a library that computes wrong."""
    layer = nn.Conv2d(CHANNELS, CHANNELS, 3, padding=1)
    image = torch.arange(CHANNELS * 80.0).sin().view(1, CHANNELS, 8, 10)
    with torch.no_grad():
        if not torch.allclose(Convolution(layer, library)(image), layer(image), atol=1e-3):
            raise ArithmeticError("it computes wrong results")
