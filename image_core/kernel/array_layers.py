"""Convolve and regroup arrays, (H, W, C) in float32, with the kernel. Needs no torch."""

import copy
import ctypes
import math
from collections.abc import Callable
from contextvars import ContextVar
from typing import Self

import numpy as np

from image_core.kernel.binding import CHANNELS, RESULTS, Binding, Floats, allocate_aligned, pointer

BEFORE_LAYER: ContextVar[Callable[[], None]] = ContextVar("before_layer", default=lambda: None)
"""Called before each convolution, so that it can cancel a network that takes seconds by raising."""


def reuse_buffer(buffers: dict[str, Floats], name: str, *shape: int) -> Floats:
    """Return an array in the memory kept under `name`: fresh memory costs a page fault and clearing."""
    size = math.prod(shape)
    if len(buffers.get(name, ())) < size:
        buffers.pop(name, None)
        buffers[name] = allocate_aligned(size)
    return buffers[name][:size].reshape(shape)


def allocate_array(*shape: int) -> Floats:
    return allocate_aligned(math.prod(shape)).reshape(shape)


class ArrayConv:
    """Convolve as torch's `Conv2d` with zero padding. Output channels are padded with zeros to a multiple of 16.

    So must the input channels of a plain 1x1 or 3x3 convolution be; any other is a product with unfolded patches.
    binding: None computes with NumPy, slowly.
    """

    def __init__(
        self, binding: Binding | None, weight: Floats, bias: Floats, stride: int = 1, dilation: int = 1
    ) -> None:
        self.binding, self.side, self.stride, self.dilation = binding, weight.shape[2], stride, dilation
        self.unfolds = self.side not in (1, 3) or stride > 1 or dilation > 1 or binding is None
        if self.unfolds:
            weight = weight.transpose(0, 2, 3, 1).reshape(len(weight), -1, 1, 1)
        outputs, inputs = ((0, -count % CHANNELS) for count in weight.shape[:2])
        weight = np.pad(weight, (outputs, inputs, (0, 0), (0, 0)))
        self.inputs, self.is_product = weight.shape[1], weight.shape[2] == 1
        self.weights = binding.pack_weights(weight, for_project=self.is_product) if binding else weight[:, :, 0, 0].T
        self.bias = np.pad(bias, outputs)

    def with_binding(self, binding: Binding) -> Self:
        """Return the same convolution on another binding of the same layout, such as one with other threads."""
        other = copy.copy(self)
        other.binding = binding
        return other

    def __call__(self, image: Floats, silu: bool = False, into: Floats | None = None) -> Floats:
        """Return the convolution or its SiLU. into: an image that the result is added to, in place."""
        BEFORE_LAYER.get()()
        image = self.unfold_patches(image) if self.unfolds else image
        (height, width, inputs), outputs, binding = image.shape, len(self.bias), self.binding
        output = allocate_array(height, width, outputs) if into is None else into
        if binding is None:
            sums = image @ self.weights[:inputs] + self.bias
            output[...] = (sums / (1 + np.exp(-sums)) if silu else sums) + (0 if into is None else into)
            return output
        assert inputs == self.inputs and output.shape == (height, width, outputs)
        if self.is_product:
            binding.functions.project(
                pointer(image), ctypes.c_ssize_t(height * width), inputs, outputs, pointer(self.weights),
                pointer(self.bias), silu, None if into is None else pointer(into), pointer(output),
            )  # fmt: skip
        else:
            arguments = image, height, width, inputs, outputs, self.weights, self.bias, silu, into, output
            binding.by_rows(binding.convolution, -(-height // RESULTS), binding.scratch(inputs, outputs), *arguments)
        return output

    def write_spaced(self, image: Floats, output: Floats, spacing: int) -> None:
        """Write a plain 3x3 convolution to every `spacing`th row of `output`."""
        (height, width, inputs), outputs, binding = image.shape, len(self.bias), self.binding
        assert binding and inputs == self.inputs and output[::spacing].size == height * width * outputs
        arguments = image, height, width, inputs, outputs, self.weights, self.bias, spacing, output
        binding.by_rows("convolve_spaced", -(-height // RESULTS), binding.scratch(inputs, outputs), *arguments)

    def unfold_patches(self, image: Floats) -> Floats:
        reach, step, gap = self.dilation * (self.side - 1), self.stride, self.dilation
        padded = np.pad(image, ((reach // 2,), (reach // 2,), (0,)))
        windows = np.lib.stride_tricks.sliding_window_view(padded, (reach + 1, reach + 1), (0, 1))
        chosen = windows[::step, ::step, :, ::gap, ::gap].transpose(0, 1, 3, 4, 2)
        return np.ascontiguousarray(chosen).reshape(*chosen.shape[:2], -1)


def unshuffle_pixels(binding: Binding, image: Floats, side: int) -> Floats:
    """Turn blocks of side x side RGB pixels into one pixel each, which has the channels of one after another.

    Channels of zeros follow, up to a number that the kernel takes.
    """
    image, used = np.ascontiguousarray(image), 3 * side**2
    result = allocate_array(len(image) // side, image.shape[1] // side, used + -used % CHANNELS)
    binding.functions.unshuffle(pointer(image), *result.shape, side, pointer(result))
    return result
