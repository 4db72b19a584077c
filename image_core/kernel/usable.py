"""Load the library of this CPU, and try it before anything is trusted to it."""

import copy
import functools
from collections.abc import Callable
from typing import TYPE_CHECKING, cast

from image_core.device.installation import is_small
from image_core.kernel.binding import Binding
from image_core.kernel.choice import Kernel, find_kernel

if TYPE_CHECKING:
    from image_core.kernel.library import Library


def load_binding[B: Binding](kind: type[B], report: Callable[[str], None]) -> B | None:
    """Return the library for this CPU, tried; None where it cannot be used, of which `report` is told."""
    kernel = find_kernel()
    try:
        if kernel is None:
            raise OSError("none was built for this CPU")
        library = cast(B, copy.copy(open_checked(cast(type, kind), kernel)))
    except (OSError, AttributeError, ArithmeticError) as error:
        report(f"the kernel's library cannot be used ({error}), so torch is used, which is slower; reinstall to fix it")
        return None
    return library


@functools.cache
def open_checked(kind: type[Binding], kernel: Kernel) -> Binding:
    library = kind(kernel)
    library.check()
    return library


def load_library(report: Callable[[str], None]) -> "Library | None":
    """Return what `load_binding` does, for tensors."""
    from image_core.kernel.library import Library

    return load_binding(Library, report)


@functools.cache
def kernel() -> "Library | None":
    """Return the library of this machine, or None; who computes a model with it says what is wrong."""
    return None if is_small() else load_library(lambda _: None)


@functools.cache
def shared_binding() -> Binding | None:
    """Return the same for arrays."""
    return load_binding(Binding, lambda _: None)
