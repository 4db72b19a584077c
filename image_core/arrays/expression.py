"""Compute arithmetic on resampled planes in one pass over memory, on all cores and without the GIL.

    (read_plane(luma) + stretch(weight, luma.shape) * detail).compute(16)

Without the kernel, NumPy computes the same steps. If any plane is a tensor, torch does, on its device.
"""

import struct
from collections.abc import Iterable, Sequence
from ctypes import c_float
from dataclasses import dataclass, field
from functools import cache, cached_property, reduce
from operator import add, mul
from typing import Any, NamedTuple, cast

import numpy as np
from numpy.typing import NDArray

from image_core.arrays.placement import Device, get_device, move
from image_core.arrays.steps import keep_alive
from image_core.kernel.binding import CHANNELS, Binding, Floats, get_address
from image_core.kernel.usable import shared_binding
from image_core.step import Array

type Operand = Expression | Array | float | np.floating

TYPES = frozenset(map(np.dtype, ("float32", "uint8", "uint16")))
OPERATIONS = (None, np.add, np.subtract, np.multiply, np.divide, np.minimum, np.maximum, np.absolute)
STEP, PLANE, FILTER = map(struct.Struct, ("qqd48s64s64sq", "P5q", "3P5q"))
"""As in expression.c and resampling.h."""


class Filter:
    """Make sample i of an axis from the samples from `starts[i]` on, weighted by `weights[i]`.

    is_shift: all have the same weights, and each starts one after the other. Otherwise a row takes them in fours.
    """

    def __init__(self, starts: NDArray[np.int32], weights: Floats, is_shift: bool) -> None:
        self.starts, self.weights, self.is_shift = starts, weights, is_shift
        self.count, taps = weights.shape
        self.first, self.end = int(starts.min()), int(starts.max()) + taps
        self.is_copy = is_shift and (taps, self.first, weights[0, 0]) == (1, 0, 1)
        padded = np.minimum(np.arange(self.count + -self.count % CHANNELS), self.count - 1)
        starts, weights = starts[padded], np.ascontiguousarray(weights[padded])
        self.arrays = starts, weights, weights.reshape(-1, CHANNELS, taps).swapaxes(1, 2).copy()
        pitch = max(np.ptp(starts.reshape(-1, lanes), 1).max() // lanes + 1 for lanes in (8, 16))
        used = sum(1 << int(tap) for tap in np.flatnonzero(weights[:, :32].any(0)))
        numbers = self.count, taps, is_shift, used, pitch * (pitch <= 2 and taps <= 32)
        self.packed = FILTER.pack(*(one.ctypes.data for one in self.arrays), *numbers)


@dataclass(eq=False)
class Read:
    """Push a plane on the stack, through filters. uploaded: the plane on each device that has needed it."""

    plane: Array
    down: Filter | None
    across: Filter | None
    uploaded: dict[Device, Array] = field(default_factory=dict)

    @cached_property
    def for_host(self) -> tuple[NDArray[Any], Filter | None, Filter | None]:
        """Return a plane that the kernel reads quickly, and the filters that remain."""
        plane, down, across = self.plane, self.down, self.across
        if plane.strides[1] / plane.itemsize not in (1, 3):
            plane = np.array(plane, np.float32, order="C")
        if down and across and down.count >= 2 * len(plane) and not across.is_shift:
            return read_plane(plane, None, across).compute(), down, None  # the slower pass gets the fewer rows
        if down and plane.strides[1] != plane.itemsize:
            plane = read_plane(plane).compute()
        return plane, down, across


class Operation(NamedTuple):
    """Change the top plane of a stack: with a number or a tensor of one, else with the plane that is popped first."""

    function: np.ufunc
    number: float | Array | None


@dataclass(eq=False, slots=True)
class Expression:
    """Describe a plane of float32 that is not computed yet. It reads its arrays when `compute` is called."""

    shape: tuple[int, int]
    steps: tuple[Read | Operation, ...]

    __array_ufunc__ = None  # NumPy would take it for a scalar

    def apply(self, function: np.ufunc, other: Operand) -> Expression:
        """Return the result of one of `OPERATIONS`."""
        if not getattr(other, "shape", ()):
            if get_device(other):
                return Expression(self.shape, (*self.steps, Operation(function, other)))
            if float(other) == function.identity or (function is np.subtract and other == 0):  # type: ignore[arg-type]
                return self
            return Expression(self.shape, (*self.steps, Operation(function, float(other))))  # type: ignore[arg-type]
        other = read_plane(other)
        if other.shape != self.shape:
            raise ValueError(f"planes of {self.shape} and {other.shape} samples cannot be combined")
        return Expression(self.shape, (*self.steps, *other.steps, Operation(function, None)))

    def __add__(self, other: Operand) -> Expression:
        return self.apply(np.add, other)

    def __sub__(self, other: Operand) -> Expression:
        return self.apply(np.subtract, other)

    def __mul__(self, other: Operand) -> Expression:
        return self.apply(np.multiply, other)

    def __truediv__(self, other: Operand) -> Expression:
        return self.apply(np.divide, other)

    def __abs__(self) -> Expression:
        return self.apply(np.absolute, 0)

    def clip(self, least: Operand, most: Operand) -> Expression:
        return self.apply(np.maximum, least).apply(np.minimum, most)

    def compute(self, bit_depth: int | None = None, out: Array = None) -> Array:
        """Return float32, or round and clip to a bit depth. out: may be a plane that is read without a filter."""
        if device := get_device(out, *(step.plane for step in self.steps if isinstance(step, Read))):
            values = evaluate_with_torch(self.steps, bit_depth, device)
            if out is None:
                return values
            out[...] = move(values, get_device(out))
            return out
        dtype = np.float32 if bit_depth is None else np.uint8 if bit_depth == 8 else np.uint16
        result, peak = np.empty(self.shape, dtype) if out is None else out, (1 << (bit_depth or 0)) - 1
        assert result.shape == self.shape and result.dtype == dtype and result[:1].flags.c_contiguous
        if (binding := shared_binding()) and result.size:
            evaluate_with_kernel(self.steps, binding, result, peak)
        else:
            values = evaluate_with_numpy(self.steps)
            result[:] = values if bit_depth is None else np.rint(values.clip(0, peak))
        return result


def read_plane(plane: Expression | Array, down: Filter | None = None, across: Filter | None = None) -> Expression:
    """Begin an expression with a plane, through filters. Past its edges it repeats."""
    if isinstance(plane, Expression):
        assert down is None and across is None
        return plane
    height, width = plane.shape
    down = None if down and down.is_copy and down.count == height else down
    across = None if across and across.is_copy and across.count == width else across
    if isinstance(plane, np.ndarray) and plane.dtype not in TYPES:
        plane = np.array(plane, np.float32, order="C")
    shape = down.count if down else height, across.count if across else width
    return Expression(shape, (Read(plane, down, across),))


def sum_weighted(planes: Iterable[Expression | Array], weights: Iterable[Any], offset: float = 0) -> Expression:
    return reduce(add, map(mul, map(read_plane, planes), weights)) + offset


def mix(start: Expression | Array, end: Expression | Array, share: Operand) -> Expression:
    """Interpolate linearly between two planes. `start` is read twice, so it should have no costly filter."""
    return (read_plane(end) - start) * share + start


def evaluate_with_kernel(steps: Sequence[Read | Operation], binding: Binding, result: NDArray[Any], peak: int) -> None:
    program = b""
    planes = []
    height = depth = line = 0  # of the stack, now and at most; samples of the widest row that is read
    for step in steps:
        if isinstance(step, Read):
            plane, down, across = step.for_host
            margin = max(0, -across.first, across.end - plane.shape[1]) if across else 0
            program += STEP.pack(
                0, 0, 0, pack_plane(plane), *(one.packed if one else b"" for one in (down, across)), margin
            )
            planes.append(plane)
            line = max(line, plane.shape[1] + 2 * margin)
            height += 1
        else:
            program += STEP.pack(
                OPERATIONS.index(step.function), step.number is None, step.number or 0, b"", b"", b"", 0
            )
            height -= step.number is None
        depth = max(depth, height)
    arguments = program, len(steps), depth, pack_plane(result), c_float(peak)
    scratch = depth * (result.shape[1] + CHANNELS) + line + 2 * CHANNELS
    binding.by_rows("evaluate", len(result), scratch, *arguments, samples=result.size, alive=(steps, planes, result))


def pack_plane(plane: NDArray[Any]) -> bytes:
    size = plane.itemsize
    return PLANE.pack(get_address(plane), *plane.shape, plane.strides[0], plane.strides[1] // size, size)


def evaluate_with_torch(steps: Sequence[Read | Operation], bit_depth: int | None, device: Device) -> Array:
    from image_core.arrays import on_torch

    @cache
    def read(step: Read) -> Array:
        if device not in step.uploaded:
            step.uploaded[device] = move(step.plane, device)
        if get_device(step.plane) is None:
            keep_alive([step.uploaded[device]])
        return on_torch.filter_plane(step.uploaded[device], step.down, step.across)

    values = on_torch.quantize(on_torch.evaluate(steps, read), bit_depth)
    return values.clone() if values is cast(Read, steps[0]).plane else values.contiguous()


def evaluate_with_numpy(steps: Sequence[Read | Operation]) -> Floats:
    stack = []
    for step in steps:
        if isinstance(step, Read):
            plane, down, across = step.for_host
            stack.append(filter_rows(filter_rows(plane, down).T, across).T)
        else:
            other = stack.pop() if step.number is None else step.number
            stack[-1] = step.function(*(stack[-1], other)[: step.function.nin])
    return stack[0]


def filter_rows(plane: NDArray[Any], axis: Filter | None) -> Floats:
    if axis is None:
        return np.asarray(plane, np.float32)
    result = np.zeros((len(axis.starts), plane.shape[1]), np.float32)
    for tap, weights in enumerate(axis.weights.T):
        result += weights[:, None] * plane.take(axis.starts + tap, axis=0, mode="clip")
    return result
