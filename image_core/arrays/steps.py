"""Run a step: a function of arrays, which a CUDA GPU replays as one graph. Imports no torch.

A step reads nothing that changes but its arguments. Arrays and NumPy's float32 among them are its inputs. All other
values must be hashable, and each combination of them gets its own graph. A step may overwrite an input only if its
caller does not read that again. It must not download an array, branch on its contents, or draw random numbers.
"""

from collections.abc import Callable, Iterable
from contextvars import copy_context
from functools import partial
from typing import Any, cast

from image_core.arrays.placement import Device, move
from image_core.device.context import CHECKSUMS, CONSTANTS, GRAPHS
from image_core.device.nested import map_arrays
from image_core.step import Array


def run_step[T](device: Device, step: Callable[..., T], *arguments: Any) -> T:
    """Run a step on a device, to which it uploads NumPy arrays. None runs it on the arrays where they are."""
    if device is None:
        return step(*arguments)
    graphs = GRAPHS.get()
    if graphs is None or not graphs.runs_on(device):
        return step(*map_arrays(partial(move, device=device), arguments))
    from image_core.device.transfer import check_sums

    result, checksums = graphs.call(step, partial(run_isolated, step), arguments)
    check_sums(checksums)
    return cast(T, result)


def run_isolated[T](step: Callable[..., T], *arguments: Any) -> tuple[T, list[Array]]:
    """Return the result of a step and its checksums. Steps that it calls become a part of it."""
    checksums: list[Array] = []
    context = copy_context()
    context.run(GRAPHS.set, None)
    context.run(CHECKSUMS.set, checksums)
    return context.run(step, *arguments), checksums


def run_without_graphs[T](work: Callable[..., T], *arguments: Any) -> T:
    """Do work whose shapes keep changing. Graphs of its steps would displace each other."""
    context = copy_context()
    context.run(GRAPHS.set, None)
    return context.run(work, *arguments)


def keep_alive(tensors: Iterable[Array]) -> None:
    """Declare tensors that a step reads besides its inputs. A graph has only their addresses, so it must hold them."""
    if (constants := CONSTANTS.get()) is not None:
        constants.extend(tensor.detach() for tensor in tensors)
