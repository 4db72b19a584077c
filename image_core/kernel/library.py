"""Call the kernel on tensors.

An image is (B, C, H, W) in float32 and channels last, its channels a multiple of 16, as all results are.
"""

import ctypes
from collections import deque

import numpy as np
import torch
from numpy.typing import NDArray
from torch import Tensor

from image_core.device.recycling import recycled
from image_core.kernel.binding import CHANNELS, RESULTS, Binding, aligned_part, allocate_aligned, pointer
from image_core.kernel.choice import Kernel

POSITIONS, CORRELATED_TILES = 64, 112
"""Products of one tile, and tiles whose weight gradients are summed at once."""


_SPARE: deque[NDArray[np.float32]] = deque(maxlen=2)
"""The input and the output of a layer, where they are too large for the heap to keep."""


class Library(Binding):
    """Call one library on tensors, in as many threads as torch has."""

    def __init__(self, kernel: Kernel) -> None:
        super().__init__(kernel)
        self.threads = torch.get_num_threads

    def convolve(self, image: Tensor, weights: Tensor, bias: Tensor, output: Tensor) -> None:
        """Write a 3x3 convolution to `output`. weights: see convolution.c."""
        (batch, inputs, height, width), outputs = image.shape, output.shape[1]

        def rows(_: int, first: int, last: int) -> None:
            scratch = allocate_aligned(self.scratch(inputs, outputs))
            getattr(self.functions, self.convolution)(
                address(image), height, width, inputs, outputs, address(weights), address(bias), False, None,
                address(output), pointer(scratch), first, last,
            )  # fmt: skip

        # a batch is one run of tiles, so that small images fill the registers too
        self.in_parts(rows, 1, batch * -(-height // RESULTS))

    def correlate(self, image: Tensor, gradient: Tensor) -> Tensor:
        """Return the gradient of a convolution's transformed weights, (64, inputs, outputs), from its output's."""
        (batch, inputs, height, width), outputs = image.shape, gradient.shape[1]
        tiles = batch * -(-height // RESULTS) * -(-width // RESULTS)
        size = -(-tiles // -(-tiles // CORRELATED_TILES))
        rooms = [
            allocate_aligned(size * (POSITIONS * count + CHANNELS)).reshape(size, -1) for count in (inputs, outputs)
        ]
        values, sums = (torch.from_numpy(room)[:, :-CHANNELS].unflatten(1, (POSITIONS, -1)) for room in rooms)
        result, copy = torch.empty(POSITIONS, inputs, outputs), allocate_aligned(POSITIONS * inputs)
        for first in range(0, tiles, size):
            count = min(size, tiles - first)
            self.functions.transform_pair(
                address(image), address(gradient), height, width, inputs, outputs, first, count,
                *map(pointer, rooms), pointer(copy),
            )  # fmt: skip
            result.baddbmm_(values[:count].permute(1, 2, 0), sums[:count].transpose(0, 1), beta=first > 0)
        return result

    def warp(self, plane: Tensor, flow: Tensor) -> Tensor:
        """Do as `warp` of image_core/networks/compact/step.py."""
        rows, columns = flow.shape[2:]
        plane, flow, result = plane.contiguous(), flow.contiguous(), torch.empty(plane.shape)

        def part(number: int, first: int, last: int) -> None:
            self.functions.warp(
                address(plane, number), address(flow, number), rows, columns, plane.shape[3] // columns,
                address(result, number), first, last,
            )  # fmt: skip

        self.in_parts(part, len(plane), rows)
        return result

    def project(self, image: Tensor, weights: Tensor, bias: Tensor, output: Tensor) -> None:
        """Do as `convolve` with a 1x1 convolution."""
        batch, inputs, height, width = image.shape
        outputs = output.shape[1]

        def rows(number: int, first: int, last: int) -> None:
            start = first * width
            self.functions.project(
                address(image, number, start * inputs), ctypes.c_ssize_t((last - first) * width), inputs, outputs,
                address(weights), address(bias), False, None, address(output, number, start * outputs),
            )  # fmt: skip

        self.in_parts(rows, batch, height)


def new_image(batch: int, channels: int, height: int, width: int) -> Tensor:
    """Return an image for the kernel to write."""
    count = batch * channels * height * width
    room = aligned_part(recycled(count + CHANNELS, spare=_SPARE))
    return torch.from_numpy(room.reshape(batch, height, width, channels).transpose(0, 3, 1, 2))


def address(tensor: Tensor | None, number: int = 0, offset: int = 0) -> ctypes.c_void_p:
    """Return where one of a batch begins; a batch of one serves all. offset: floats from there."""
    if tensor is None:
        return ctypes.c_void_p()
    if number and len(tensor) > 1:
        offset += number * tensor.stride(0)
    return ctypes.c_void_p(tensor.data_ptr() + 4 * offset)
