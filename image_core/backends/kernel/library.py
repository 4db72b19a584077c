"""Call the kernel on tensors.

An image is (B, C, H, W) in float32 and channels last, its channels a multiple of 16, as all results are.
"""

import ctypes
from collections import deque
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Any

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from image_core.backends.kernel.binding import CHANNELS, RESULTS, Binding, aligned, aligned_part, pointer
from image_core.backends.kernel.choice import Kernel
from image_core.device.own_process import FROM_HEAP
from image_core.device.recycling import recycled

POSITIONS, CORRELATED_TILES = 64, 112
"""Products of one tile, and tiles whose weight gradients are summed at once."""

_THREADS = ContextVar("threads", default=0)

_SPARE: deque[NDArray[np.float32]] = deque(maxlen=2)
"""The input and the output of a layer, where they are too large for the heap to keep."""


@contextmanager
def kernel_threads(count: int) -> Iterator[None]:
    """Give this thread's calls of the kernel more threads than torch has. Unlike torch's, they change no bit."""
    token = _THREADS.set(count)
    try:
        yield
    finally:
        _THREADS.reset(token)


class Library(Binding):
    """Call one library on tensors, in as many threads as torch has."""

    def __init__(self, kernel: Kernel) -> None:
        super().__init__(kernel)
        self.threads = lambda: _THREADS.get() or torch.get_num_threads()

    def convolve(
        self, image: Tensor, weights: Tensor, bias: Tensor, silu: bool, added: Tensor | None, output: Tensor
    ) -> None:
        """Write a 3x3 convolution, or its SiLU, plus `added` to `output`. Without SiLU these two may be the same.

        weights: see convolution.c. bias: (B or 1, outputs).
        """
        batch, inputs, height, width = image.shape
        outputs = output.shape[1]

        def rows(number: int, first: int, last: int) -> None:
            scratch = aligned(self.scratch(inputs, outputs))
            self.functions.convolve(
                address(image, number), height, width, inputs, outputs, address(weights), address(bias, number), silu,
                address(added, number), address(output, number), pointer(scratch), first, last,
            )  # fmt: skip

        tile_rows = -(-height // RESULTS)
        # with one bias a batch is one run of tiles, so that small images fill the registers too
        self.in_parts(rows, *((1, batch * tile_rows) if len(bias) == 1 else (batch, tile_rows)))

    def correlate(self, image: Tensor, gradient: Tensor) -> Tensor:
        """Return the gradient of a convolution's transformed weights, (64, inputs, outputs), from its output's."""
        (batch, inputs, height, width), outputs = image.shape, gradient.shape[1]
        tiles = batch * -(-height // RESULTS) * -(-width // RESULTS)
        size = -(-tiles // -(-tiles // CORRELATED_TILES))
        rooms = [aligned(size * (POSITIONS * count + CHANNELS)).reshape(size, -1) for count in (inputs, outputs)]
        values, sums = (torch.from_numpy(room)[:, :-CHANNELS].unflatten(1, (POSITIONS, -1)) for room in rooms)
        result, copy = torch.empty(POSITIONS, inputs, outputs), aligned(POSITIONS * inputs)
        for first in range(0, tiles, size):
            count = min(size, tiles - first)
            self.functions.transform_pair(
                address(image), address(gradient), height, width, inputs, outputs, first, count,
                *map(pointer, rooms), pointer(copy),
            )  # fmt: skip
            result.baddbmm_(values[:count].permute(1, 2, 0), sums[:count].transpose(0, 1), beta=first > 0)
        return result

    def warp(self, plane: Tensor, flow: Tensor) -> Tensor:
        """Do as `warp` of image_core/compact/step.py."""
        rows, columns = flow.shape[2:]
        plane, flow, result = plane.contiguous(), flow.contiguous(), torch.empty(plane.shape)

        def part(number: int, first: int, last: int) -> None:
            self.functions.warp(
                address(plane, number), address(flow, number), rows, columns, plane.shape[3] // columns,
                address(result, number), first, last,
            )  # fmt: skip

        self.in_parts(part, len(plane), rows)
        return result

    def project(
        self, image: Tensor, weights: Tensor, bias: Tensor, silu: bool, added: Tensor | None, output: Tensor
    ) -> None:
        """Do as `convolve` with a 1x1 convolution."""
        batch, inputs, height, width = image.shape
        outputs = output.shape[1]

        def rows(number: int, first: int, last: int) -> None:
            start = first * width
            self.functions.project(
                address(image, number, start * inputs), ctypes.c_ssize_t((last - first) * width), inputs, outputs,
                address(weights), address(bias, number), silu,
                address(added, number, start * outputs), address(output, number, start * outputs),
            )  # fmt: skip

        self.in_parts(rows, batch, height)

    def normalize(self, image: Tensor, groups: int, eps: float, weights: Tensor, bias: Tensor) -> Tensor:
        """Return the SiLU of an image that is normalized by groups of channels. weights, bias: (C)."""
        batch, channels, height, width = image.shape
        result, scratch = new_image(*image.shape), np.empty(3 * channels)
        for number in range(batch):
            self.functions.normalize(
                address(image, number), ctypes.c_ssize_t(height * width), channels, groups, ctypes.c_double(eps),
                address(weights), address(bias), address(result, number), pointer(scratch, np.float64),
            )  # fmt: skip
        return result

    def regroup(self, numbers: Tensor, result: Tensor, side: int, into_blocks: bool) -> Tensor:
        """Fill `result` with an image whose blocks of `side` x `side` pixels become one pixel each, or undo it.

        The blocks may be some of the channels of another image.
        """
        image, blocks = (numbers, result) if into_blocks else (result, numbers)
        rows, columns = len(blocks) * blocks.shape[2], blocks.shape[3]
        self.functions.regroup(
            address(numbers), address(result), rows, columns, side, side * image.shape[1], blocks.stride(3), into_blocks
        )
        return result

    def loudness(self, image: Tensor) -> Tensor:
        """Return the mean of the absolute values of each 2 x 2 pixels of one image, whose sides are even."""
        _, channels, height, width = image.shape
        cells = new_image(1, channels, height // 2, width // 2)
        self.functions.loudness(address(image), address(cells), *cells.shape[2:], channels)
        return cells

    def weigh(self, image: Tensor, cells: Tensor) -> Tensor:
        """Multiply one image in place by another of half its size, upsampled bilinearly."""
        _, channels, rows, columns = cells.shape
        assert image.shape == (1, channels, 2 * rows, 2 * columns)
        self.functions.weigh(address(image), address(cells), rows, columns, channels)
        return image

    def from_bytes(self, levels: NDArray[Any], values: NDArray[np.float32]) -> None:
        """Write 8-bit code values to as many values from -1 to 1."""
        assert levels.shape == values.shape
        self.functions.from_bytes(pointer(levels, np.uint8), pointer(values), ctypes.c_ssize_t(levels.size))

    def to_bytes(self, values: NDArray[np.float32]) -> NDArray[np.uint8]:
        """Undo `from_bytes`, clamped and rounded."""
        levels = np.empty(values.shape, np.uint8)
        self.functions.to_bytes(pointer(values), pointer(levels, np.uint8), ctypes.c_ssize_t(levels.size))
        return levels

    def brighten(self, image: NDArray[Any], change: NDArray[np.float32]) -> NDArray[np.uint8]:
        """Return an image of bytes, (H, W, 3), with so many levels more in each channel, (H, W)."""
        assert image.shape == (*change.shape, 3)
        result, pixels = np.empty(image.shape, np.uint8), ctypes.c_ssize_t(change.size)
        self.functions.brighten(pointer(image, np.uint8), pointer(change), pointer(result, np.uint8), pixels)
        return result

    def stretch(self, image: NDArray[Any], sources: NDArray[np.int32], weights: NDArray[np.int32]) -> NDArray[np.uint8]:
        """Return an image of bytes with as many rows as there are `sources` and `weights`; see resizing.c."""
        result = np.empty((len(sources), *image.shape[1:]), np.uint8)
        self.functions.stretch(
            pointer(image, np.uint8), ctypes.c_ssize_t(image[0].size), pointer(sources, np.int32),
            pointer(weights, np.int32), pointer(result, np.uint8), len(result),
        )  # fmt: skip
        return result


def new_image(batch: int, channels: int, height: int, width: int) -> Tensor:
    """Return an image for the kernel to write."""
    count = batch * channels * height * width
    room = aligned_part(recycled(count + CHANNELS, spare=_SPARE)) if 4 * count > FROM_HEAP else aligned(count)
    return torch.from_numpy(room.reshape(batch, height, width, channels).transpose(0, 3, 1, 2))


def address(tensor: Tensor | None, number: int = 0, offset: int = 0) -> ctypes.c_void_p:
    """Return where one of a batch begins; a batch of one serves all. offset: floats from there."""
    if tensor is None:
        return ctypes.c_void_p()
    if number and len(tensor) > 1:
        offset += number * tensor.stride(0)
    return ctypes.c_void_p(tensor.data_ptr() + 4 * offset)
