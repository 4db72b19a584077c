"""Load a library of the kernel, and call it on NumPy arrays. Needs no torch."""

import copy
import ctypes
import math
import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor, wait
from functools import cache
from itertools import pairwise
from typing import Any, Self

import numpy as np
from numpy.typing import NDArray

from image_core.device.processor import default_threads
from image_core.kernel.choice import Kernel

Floats = NDArray[np.float32]

VERSION = 6
"""Counts up with every change of a bit of the results."""

CHANNELS = 16
"""Channels come in multiples of it: as many as the widest vector holds."""

RESULTS = 6
"""Rows of pixels that are computed at once."""

WEIGHTS_TO_PRODUCTS = np.array(
    [
        [1, 0, 0],
        [-2 / 9, -2 / 9, -2 / 9],
        [-2 / 9, 2 / 9, -2 / 9],
        [1 / 90, 1 / 45, 2 / 45],
        [1 / 90, -1 / 45, 2 / 45],
        [32 / 45, 16 / 45, 8 / 45],
        [32 / 45, -16 / 45, 8 / 45],
        [0, 0, 1],
    ]
)
"""The matrix G of winograd.h."""

ALL_TO_PRODUCTS = np.kron(WEIGHTS_TO_PRODUCTS, WEIGHTS_TO_PRODUCTS)
"""G on both sides of 3x3 weights, as one matrix for all nine."""

THREAD_SAMPLES = 1 << 20

LARGEST_INPUT = 16383
"""Of fixed_point.h."""


class Binding:
    """Call one library. Raises OSError for a file that is none.

    threads: returns how many share one call. int16: `pack_weights` rounds weights to 16-bit integers.
    """

    def __init__(self, kernel: Kernel) -> None:
        self.kind, self.functions = kernel.kind, ctypes.CDLL(str(kernel.path))
        for name in ("scratch", "blocks_scratch", "flow_scratch"):
            getattr(self.functions, name).restype = ctypes.c_ssize_t
        self.scratch = cache(self.functions.scratch)
        self.threads: Callable[[], int] = default_threads
        self.int16 = False

    @property
    def version(self) -> str:
        """Return what decides how it rounds."""
        return f"{VERSION}{' plain' * (self.kind == 'plain')}{' int16' * self.int16}"

    @property
    def layout(self) -> tuple[str, bool]:
        """Return what decides the result of `pack_weights`."""
        return self.kind, self.int16

    def with_int16(self, int16: bool = True) -> Self:
        """Return a binding that convolves in 16-bit integers, or else in float32."""
        other = copy.copy(self)
        other.int16 = int16
        return other

    def with_threads(self, threads: Callable[[], int]) -> Self:
        other = copy.copy(self)
        other.threads = threads
        return other

    @property
    def convolution(self) -> str:
        """Return the name of the function for the 3x3 weights from `pack_weights`."""
        return "convolve_fixed" if self.int16 else "convolve"

    def in_parts(self, work: Callable[[int, int, int], None], images: int, count: int, most: int | None = None) -> None:
        """Do `work(number, first, last)` for each image on what it has, `count`, spread over at `most` so many threads.

        A thread takes the next part when it is free: cores differ in speed, and the encoder takes some of them.
        """
        threads = 1 if most == 1 else max(1, min(self.threads(), count, most or count))
        if threads == 1 and images == 1:
            work(0, 0, count)
            return
        ends = part_ends(count, threads)
        parts = iter([(number, *part) for number in range(images) for part in pairwise(ends)])

        def take() -> None:
            for part in parts:
                work(*part)

        run_in_threads(take, threads)

    def by_rows(self, name: str, rows: int, scratch: int, *arguments: Any, samples: int = 0, alive: Any = ()) -> None:
        """Call a function whose last arguments are a thread's own floats, its first row and the one after its last.

        samples: that a light function computes; few do not repay waking a thread. alive: what the arguments point to.
        """
        part = self.bind_rows(name, scratch, *arguments, alive=alive)
        self.in_parts(lambda _, first, last: part(first, last), 1, rows, -(-samples // THREAD_SAMPLES))

    def bind_rows(self, name: str, scratch: int, *arguments: Any, alive: Any = ()) -> Callable[[int, int], None]:
        """Return what `by_rows` calls for each range of rows."""
        function = getattr(self.functions, name)
        values = [pointer(value) if isinstance(value, np.ndarray) else value for value in arguments]

        def part(first: int, last: int, _alive: object = (arguments, alive)) -> None:  # also after Ctrl-C
            room = np.empty(scratch + CHANNELS, np.float32)
            function(*values, ctypes.c_void_p((get_address(room) + 63) & -64), first, last)

        return part

    def packed(self, weights: Floats) -> Floats:
        """Lay out matrices, (outputs, inputs, rows, columns), as product.h reads them, one for each row and column."""
        panel, inputs = self.functions.panel(len(weights)), weights.shape[1]
        padded = np.pad(weights, ((0, -len(weights) % panel), (0, 0), (0, 0), (0, 0)))
        return np.ascontiguousarray(padded.reshape(len(padded) // panel, panel, inputs, -1).transpose(3, 0, 2, 1))

    def pack_weights(self, weights: Floats, for_project: bool = False) -> Floats:
        """Return the weights of a 1x1 or 3x3 convolution as the kernel reads them. `project` has no int16."""
        packed = self.packed(weights)
        if self.int16 and not for_project:
            return pack_int16(packed)
        values = to_products(packed.reshape(len(packed), -1))
        result = allocate_aligned(values.size).reshape(values.shape)
        result[:] = values
        return result

    def convolve_array(self, image: Floats, weights: Floats, bias: Floats, output: Floats, residual: bool) -> None:
        """Write a 3x3 convolution of (H, W, C) to `output`; with `residual` its SiLU plus the image."""
        part = self.bind_convolution(image, weights, bias, output, residual)
        self.in_parts(lambda _, first, last: part(first, last), 1, -(-len(image) // RESULTS))

    def bind_convolution(
        self, image: Floats, weights: Floats, bias: Floats, output: Floats, residual: bool
    ) -> Callable[[int, int], None]:
        (height, width, inputs), outputs = image.shape, len(bias)
        arguments = image, height, width, inputs, outputs, weights, bias, residual, image if residual else None, output
        return self.bind_rows(self.convolution, self.scratch(inputs, outputs), *arguments)

    def carry(
        self,
        image: Floats,
        motion: Floats,
        other: Floats,
        first: int,
        result: Floats,
        limit: float = math.inf,
    ) -> None:
        """Write rows of the mixture of `image`, moved, and `other`, which holds these alone, from number `first` on.

        image: (H, W) or (H, W, 3). motion, (3, rows, W), and limit: see moving.c.
        """
        height, width = image.shape[:2]
        self.functions.carry(
            pointer(image), height, width, image[0, 0].size, pointer(motion), motion.shape[1], ctypes.c_float(limit),
            pointer(other), pointer(result), first, first + len(other),
        )  # fmt: skip

    def check(self) -> None:
        """Compute one layer and compare it with NumPy's. Raises ArithmeticError for a library that computes wrong."""
        values = np.sin(np.arange(9 * CHANNELS**2, dtype=np.float32))
        weights, bias = values.reshape(CHANNELS, CHANNELS, 3, 3) * np.float32(0.125), values[:CHANNELS]
        image = np.cos(values[: 80 * CHANNELS] * 9).reshape(8, 10, CHANNELS)
        windows = np.lib.stride_tricks.sliding_window_view(np.pad(image, ((1, 1), (1, 1), (0, 0))), (3, 3), (0, 1))
        output = np.zeros_like(image)
        for binding, tolerance in ((self, 1e-3), (self.with_int16(), 0.1)):
            binding.convolve_array(image, binding.pack_weights(weights), bias, output, residual=False)
            if not np.allclose(output, np.einsum("yxcij,kcij->yxk", windows, weights) + bias, atol=tolerance):
                raise ArithmeticError("it computes wrong results")


def run_in_threads(take: Callable[[], None], threads: int) -> None:
    """Call a function that takes work from a common list, here and in further threads."""
    others = [_pool().submit(take) for _ in range(threads - 1)]
    try:
        take()
    finally:
        others = [other for other in others if not other.cancel()]
        wait(others)  # they write into arrays that the caller may free or use again
    for other in others:
        other.result()


def to_products(weights: Floats) -> NDArray[np.floating]:
    """Apply the Winograd transform to (..., 9, N), which gives (..., 64, N). Weights of a 1x1 convolution stay."""
    return weights if weights.shape[-2] == 1 else ALL_TO_PRODUCTS @ weights


def pack_int16(packed: Floats) -> Floats:
    """Transform and round what `Binding.packed` returns, for fixed_point.h; the result only has the type of floats."""
    taps, panels, inputs, outputs = packed.shape
    shape = 1 if taps == 1 else len(ALL_TO_PRODUCTS), panels, inputs // 2 + 1, outputs
    result = allocate_aligned(math.prod(shape)).reshape(shape)
    for number in range(panels):  # one panel stays in the CPU's cache through all passes
        pairs, units = fixed_point(to_products(packed[:, number].swapaxes(0, 1)))
        result.view(np.int32)[:, number, :-1] = pairs.swapaxes(0, 1)
        result[:, number, -1] = units
    return result


def fixed_point(weights: NDArray[np.floating]) -> tuple[NDArray[np.int32], Floats]:
    """Round weights, (inputs, ...). Return the 16-bit integers in pairs, (inputs / 2, ...), and their units."""
    values = weights.astype(np.float32)
    sizes = np.abs(values)
    largest_sum = (2**31 - 1) // LARGEST_INPUT - len(values)  # rounding may add to it
    least = np.maximum(sizes.max(0) / 32766, sizes.sum(0, np.float64) / largest_sum)
    units = np.maximum(least, 1e-15).astype(np.float32)
    values /= units
    integers = np.rint(values, out=values).astype(np.int32)
    low, high = integers.reshape(-1, 2, CHANNELS // 2, *units.shape).swapaxes(0, 1)
    pairs = low & 0xFFFF
    pairs |= high << 16
    return pairs.reshape(-1, *units.shape), units


def part_ends(count: int, threads: int) -> list[int]:
    """Return where parts of `count` rows begin and end: large ones first, so that the threads finish together."""
    ends, least = [0], -(-count // (4 * threads))
    while (left := count - ends[-1]) > 0:
        ends.append(ends[-1] + (left if threads == 1 else min(left, max(least, left // (2 * threads)))))
    return ends


def allocate_aligned(count: int) -> NDArray[np.float32]:
    """Return room for floats that begins with a line of the cache.

    Not torch's: up to 2.37 glibc does not find what was freed again when it is asked to align as much, so the heap
    fills with holes.
    """
    return aligned_part(np.empty(count + CHANNELS, np.float32))


def aligned_part(room: NDArray[np.float32]) -> NDArray[np.float32]:
    """Return all but `CHANNELS` floats of an array, from the first line of the cache on."""
    first = -get_address(room) // room.itemsize % CHANNELS
    return room[first : first + len(room) - CHANNELS]


def pointer(array: NDArray[Any], kind: type = np.float32) -> ctypes.c_void_p:
    """Return where the numbers of an array begin, which must follow each other."""
    assert array.flags.c_contiguous and array.dtype == kind
    return ctypes.c_void_p(get_address(array))


def get_address(array: NDArray[Any]) -> int:
    if array.flags.carray and array.size:  # faster than NumPy's way
        return ctypes.addressof(ctypes.c_char.from_buffer(array.data))
    return array.ctypes.data


@cache
def _pool() -> ThreadPoolExecutor:
    return ThreadPoolExecutor(2 * (os.cpu_count() or 1), "kernel")


if hasattr(os, "register_at_fork"):  # a child has none of the pool's threads
    os.register_at_fork(after_in_child=_pool.cache_clear)
