"""Compute arithmetic on resampled planes in one pass over memory, on all cores and without the GIL.

    (read_plane(luma) + stretch(weight, luma.shape) * detail).compute(16)

Without the kernel, NumPy computes the same steps.
"""

import struct
from collections.abc import Iterable, Sequence
from ctypes import c_float
from dataclasses import dataclass
from functools import reduce
from operator import add, mul
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from image_core.kernel.binding import CHANNELS, Floats, get_address
from image_core.kernel.usable import shared_binding

type Operand = Expression | NDArray[Any] | float | np.floating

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


class Read(NamedTuple):
    plane: NDArray[Any]
    down: Filter | None
    across: Filter | None


class Operation(NamedTuple):
    """Change the top plane of a stack: with a number, or else with the plane that is popped first."""

    function: np.ufunc
    number: float | None


@dataclass(eq=False, slots=True)
class Expression:
    """Describe a plane of float32 that is not computed yet. It reads its arrays when `compute` is called.

    program: the steps for the kernel. depth: of its stack. line: samples of the widest row that it reads.
    """

    shape: tuple[int, int]
    steps: tuple[Read | Operation, ...]
    program: bytes
    depth: int
    line: int

    __array_ufunc__ = None  # NumPy would take it for a scalar

    def apply(self, function: np.ufunc, other: Operand) -> Expression:
        """Return the result of one of `OPERATIONS`."""
        steps, program, depth, line, number = self.steps, self.program, self.depth, self.line, None
        other = read_plane(other) if isinstance(other, np.ndarray) else other
        if isinstance(other, Expression):
            if other.shape != self.shape:
                raise ValueError(f"planes of {self.shape} and {other.shape} samples cannot be combined")
            steps, program = steps + other.steps, program + other.program
            depth, line = max(depth, 1 + other.depth), max(line, other.line)
        elif (number := float(other)) == function.identity:
            return self
        program += STEP.pack(OPERATIONS.index(function), number is None, number or 0, b"", b"", b"", 0)
        return Expression(self.shape, (*steps, Operation(function, number)), program, depth, line)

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

    def compute(self, bit_depth: int | None = None, out: NDArray[Any] | None = None) -> NDArray[Any]:
        """Return float32, or round and clip to a bit depth. out: may be a plane that is read without a filter."""
        dtype = np.float32 if bit_depth is None else np.uint8 if bit_depth == 8 else np.uint16
        result, peak = np.empty(self.shape, dtype) if out is None else out, (1 << (bit_depth or 0)) - 1
        assert result.shape == self.shape and result.dtype == dtype and result[:1].flags.c_contiguous
        if (binding := shared_binding()) is None or not result.size:
            values = evaluate_with_numpy(self.steps)
            result[:] = values if bit_depth is None else np.rint(values.clip(0, peak))
            return result
        arguments = self.program, len(self.steps), self.depth, pack_plane(result), c_float(peak)
        scratch = self.depth * (self.shape[1] + CHANNELS) + self.line + 2 * CHANNELS
        binding.by_rows("evaluate", len(result), scratch, *arguments, samples=result.size, alive=(self, result))
        return result


def read_plane(plane: NDArray[Any], down: Filter | None = None, across: Filter | None = None) -> Expression:
    """Begin an expression with a plane, through filters. Past its edges it repeats."""
    height, width = plane.shape
    down = None if down and down.is_copy and down.count == height else down
    across = None if across and across.is_copy and across.count == width else across
    if plane.dtype not in TYPES or plane.strides[1] / plane.itemsize not in (1, 3):
        plane = np.array(plane, np.float32, order="C")
    if down and across and down.count >= 2 * height and not across.is_shift:
        return read_plane(read_plane(plane, None, across).compute(), down)  # the slower pass gets the fewer rows
    if down and plane.strides[1] != plane.itemsize:
        plane = read_plane(plane).compute()
    margin = max(0, -across.first, across.end - width) if across else 0
    step = STEP.pack(0, 0, 0, pack_plane(plane), down.packed if down else b"", across.packed if across else b"", margin)
    shape = down.count if down else height, across.count if across else width
    return Expression(shape, (Read(plane, down, across),), step, 1, width + 2 * margin)


def sum_weighted(planes: Iterable[Expression | NDArray[Any]], weights: Iterable[Any], offset: float = 0) -> Expression:
    terms = (read_plane(one) if isinstance(one, np.ndarray) else one for one in planes)
    return reduce(add, map(mul, terms, weights)) + offset


def list_channels(image: NDArray[Any]) -> list[NDArray[Any]]:
    return [image[..., channel] for channel in range(image.shape[2])]


def pack_plane(plane: NDArray[Any]) -> bytes:
    size = plane.itemsize
    return PLANE.pack(get_address(plane), *plane.shape, plane.strides[0], plane.strides[1] // size, size)


def evaluate_with_numpy(steps: Sequence[Read | Operation]) -> Floats:
    stack = []
    for step in steps:
        if isinstance(step, Read):
            stack.append(filter_rows(filter_rows(step.plane, step.down).T, step.across).T)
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
