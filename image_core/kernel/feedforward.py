"""Run the two architectures that most community video models have, Compact (SRVGGNet) and SPAN, wholly on the kernel.

Activations and SPAN's attention are part of the convolutions, so each layer is one pass over memory. Needs no torch.
"""

import copy
import ctypes
import math
import threading
from collections.abc import Callable, Sequence
from typing import NamedTuple, Self

import numpy as np

from image_core.device.recycling import recycled
from image_core.kernel.array_layers import reuse_buffer
from image_core.kernel.binding import CHANNELS, RESULTS, Binding, Floats, pointer

LINEAR, SILU, PRELU, GATE = range(4)
"""The activations of convolution.c."""

SHIFT_ROWS = RESULTS + 1
"""A single thread may write a layer's output this many rows above its input: it has read them for the last time."""

HALF = np.float32(0.5)
SPAN_MEAN, SPAN_RANGE, SPAN_BLOCKS = (0.4488, 0.4371, 0.4040), 255.0, 6


class Conv(NamedTuple):
    """Hold a convolution. weight: (outputs, inputs, k, k). slopes: of the PReLU that follows it, if one does."""

    weight: Floats
    bias: Floats
    slopes: Floats | None = None


class Layer(NamedTuple):
    """Hold a convolution as the kernel reads it, its channels padded with zeros."""

    weights: Floats
    bias: Floats
    outputs: int
    activation: int


class Feedforward:
    """Hold what both architectures share. A call maps (H, W, 3) in [-1, 1] to the same, `scale` times as large.

    last: the convolution before the pixel shuffle. offset: added to its result, in [-1, 1].
    """

    def __init__(self, binding: Binding, last: Conv, offset: float) -> None:
        self.binding, self.scale, self.width = binding, math.isqrt(len(last.bias) // 3), last.weight.shape[1]
        self.kept = threading.local()
        order = np.arange(len(last.bias)).reshape(3, -1).T.ravel()  # colours last
        self.last = self.layer(Conv(2 * last.weight[order], 2 * last.bias[order] + np.float32(offset)))

    def __call__(self, image: Floats) -> Floats:
        raise NotImplementedError

    def with_threads(self, threads: Callable[[], int]) -> Self:
        """Return the same network with other threads, and with buffers of its own."""
        other = copy.copy(self)
        other.binding = self.binding.with_threads(threads)
        other.kept = threading.local()
        return other

    def layer(self, conv: Conv, activation: int = LINEAR) -> Layer:
        outputs, inputs = ((0, -count % CHANNELS) for count in conv.weight.shape[:2])
        weight = np.pad(conv.weight, (outputs, inputs, (0, 0), (0, 0)))
        vectors = [conv.bias] if conv.slopes is None else [conv.bias, np.broadcast_to(conv.slopes, conv.bias.shape)]
        bias = np.concatenate([np.pad(vector, outputs) for vector in vectors], dtype=np.float32)
        return Layer(self.binding.pack_weights(weight, for_project=weight.shape[2] == 1), bias, len(weight), activation)

    def convolve(self, layer: Layer, image: Floats, output: Floats, added: Floats | None = None) -> Floats:
        height, width, inputs = image.shape
        arguments = image, height, width, inputs, layer.outputs, layer.weights, layer.bias, layer.activation, added
        scratch = self.binding.scratch(inputs, layer.outputs)
        self.binding.by_rows(self.binding.convolution, -(-height // RESULTS), scratch, *arguments, output)
        return output

    def buffer(self, name: str, *shape: int) -> Floats:
        """Return memory that this thread uses again for the next image."""
        return reuse_buffer(vars(self.kept), name, *shape)

    def widened(self, image: Floats) -> Floats:
        """Return an RGB image with as many channels as the kernel needs; the others are zero."""
        result = self.buffer("input", *image.shape[:2], CHANNELS)
        result.fill(0)
        result[..., :3] = image
        return result

    def get_scratch_buffer(self, name: str, image: Floats, channels: int, layers: int) -> Floats:
        """Return memory for `chain`: the image's rows and their shifts, or for several threads twice the rows."""
        height, width = image.shape[:2]
        shifted = height + SHIFT_ROWS * (layers - 1)
        rows = shifted if self.binding.threads() == 1 and shifted < 2 * height else 2 * height
        return self.buffer(name, rows, width, channels)

    def chain(
        self, layers: Sequence[Layer], image: Floats, scratch: Floats, gated: Floats | None = None, later: int = 0
    ) -> Floats:
        """Apply layers of equal width in `scratch`. Writing over rows that are still cached saves a tenth of the time.

        gated: the input of a SPAN block. later: how many layers another call will apply in the same scratch.
        """
        height = len(image)
        for left, layer in zip(reversed(range(later, later + len(layers))), layers, strict=True):
            top = left * SHIFT_ROWS if len(scratch) < 2 * height else left % 2 * height
            added = gated if layer.activation == GATE else None
            image = self.convolve(layer, image, scratch[top : top + height], added)
        return image

    def shuffled(self, features: Floats, residual: Floats | None) -> Floats:
        """Apply the last convolution and the pixel shuffle, add the nearest pixel of `residual`, and clamp."""
        (height, width), channels, scale = features.shape[:2], self.last.outputs, self.scale
        blocks = self.convolve(self.last, features, self.buffer("blocks", height, width, channels))
        output = recycled(height * scale, width * scale, 3)
        self.binding.by_rows("shuffle", height, 0, blocks, residual, width, channels, scale, output)
        return output


class Compact(Feedforward):
    """Run SRVGGNetCompact: convolutions with PReLU, a pixel shuffle, and the input added."""

    def __init__(self, binding: Binding, convs: Sequence[Conv]) -> None:
        super().__init__(binding, convs[-1], offset=0)
        self.body = [self.layer(conv, PRELU) for conv in convs[:-1]]

    def __call__(self, image: Floats) -> Floats:
        scratch = self.get_scratch_buffer("body", image, self.body[0].outputs, len(self.body))
        return self.shuffled(
            self.chain(self.body, self.widened((image + 1) * HALF), scratch), np.ascontiguousarray(image)
        )


class Span(Feedforward):
    """Run SPAN (https://arxiv.org/abs/2311.12770). convs: in the order of use, their training branches merged.

    The 1x1 convolution of four concatenated images is a sum of four, one of which merges with the 3x3 before it.
    normalized: the network subtracts a mean from its input and scales it.
    """

    def __init__(self, binding: Binding, convs: Sequence[Conv], normalized: bool) -> None:
        first, *body, before, joining, last = convs
        super().__init__(binding, last, offset=-1)
        self.normalized, self.first = normalized, self.layer(first)
        self.body = [self.layer(conv, (SILU, SILU, GATE)[number % 3]) for number, conv in enumerate(body)]
        parts = np.split(joining.weight, 4, axis=1)
        self.taps = [self.layer(Conv(parts[number], 0 * joining.bias)) for number in (0, 2, 3)]
        matrix = parts[1][..., 0, 0]
        self.joining = self.layer(Conv(np.tensordot(matrix, before.weight, 1), matrix @ before.bias + joining.bias))

    def __call__(self, image: Floats) -> Floats:
        image = (image + 1) * HALF
        if self.normalized:
            image = (image - np.array(SPAN_MEAN, np.float32)) * SPAN_RANGE
        rooms = [self.get_scratch_buffer(name, image, self.first.outputs, 3) for name in ("even", "odd")]
        x = self.chain([self.first], self.widened(image), rooms[1])
        joined = self.buffer("joined", *x.shape)
        self.project(self.taps[0], x, joined, None)
        for block in range(SPAN_BLOCKS - 1):
            x = self.chain(self.body[3 * block : 3 * block + 3], x, rooms[block % 2], gated=x)
            if block == 0:
                self.project(self.taps[1], x, joined, joined)
        inner = self.chain(self.body[-3:-2], x, rooms[1], later=2)
        self.project(self.taps[2], inner, joined, joined)
        x = self.chain(self.body[-2:], inner, rooms[1], gated=x)
        return self.shuffled(self.convolve(self.joining, x, joined, joined), None)

    def project(self, layer: Layer, image: Floats, output: Floats, added: Floats | None) -> None:
        height, width, channels = image.shape

        def rows(_: int, first: int, last: int) -> None:
            self.binding.functions.project(
                pointer(image[first:]), ctypes.c_ssize_t((last - first) * width), channels, channels,
                pointer(layer.weights), pointer(layer.bias), False,
                None if added is None else pointer(added[first:]), pointer(output[first:]),
            )  # fmt: skip

        self.binding.in_parts(rows, 1, height)


def candidates(binding: Binding, convs: Sequence[Conv]) -> list[Feedforward]:
    """Return the networks that convolutions of these shapes can be. The caller must test what lies between them."""
    if len(convs) < 2 or any(conv.bias.shape != conv.weight.shape[:1] for conv in convs):
        return []
    shapes, width, outputs = [conv.weight.shape for conv in convs], len(convs[0].bias), len(convs[-1].bias)
    first, inner, last = (width, 3, 3, 3), (width, width, 3, 3), (3 * math.isqrt(outputs // 3) ** 2, width, 3, 3)
    if shapes == [first, *[inner] * (3 * SPAN_BLOCKS + 1), (width, 4 * width, 1, 1), last]:
        return [Span(binding, convs, normalized) for normalized in (False, True)]
    has_slopes = all(conv.slopes is not None and conv.slopes.shape in ((1,), (width,)) for conv in convs[:-1])
    return [Compact(binding, convs)] if has_slopes and shapes == [first, *[inner] * (len(convs) - 2), last] else []
