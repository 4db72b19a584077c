"""Compute the compact network, and the step around it, with the kernel. The number of threads changes no bit."""

from collections.abc import Callable
from ctypes import Structure, byref, c_float, c_int, c_void_p
from functools import cached_property, partial

import numpy as np

from image_core.errors import NotFiniteError
from image_core.kernel.array_layers import reuse_buffer
from image_core.kernel.binding import CHANNELS, RESULTS, Binding, pointer
from image_core.kernel.waves import Pass, run_passes
from image_core.networks.compact.doubler import Doubled, Floats, FrameInput, in_tiles
from image_core.networks.compact.shape import CompactShape
from image_core.networks.compact.weights import CompactWeights
from image_core.options.controls import Controls
from image_core.storage.reuse import derive


class FramePointers(Structure):
    """Lay out `frame` of doubling.c."""

    _fields_ = (("planes", c_void_p * 8), ("rows", c_int), ("columns", c_int), ("channels", c_int))


def is_covered(shape: CompactShape) -> bool:
    return not (shape.width % CHANNELS or shape.coarse_width % CHANNELS)


class KernelDoubler:
    """Implement `Doubler`. external: computes the convolutions in the kernel's place."""

    def __init__(self, weights: CompactWeights, binding: Binding) -> None:
        self.weights, self.shape, self.binding = weights, weights.shape, binding
        self.external: Callable[[Floats], Floats] | None = None

    @cached_property
    def layers(self) -> list[tuple[str, Floats, Floats]]:
        """Pack the weights on first use: a damaged video never runs the network for clean ones."""
        return derive(self.weights.arrays, self.binding.layout, self.pack_layers)

    def pack_layers(self) -> list[tuple[str, Floats, Floats]]:
        weights, layers = self.weights, []
        by_pixel = np.arange(4 * self.shape.width).reshape(-1, 4).T.ravel()  # `pixel_unshuffle` orders by channel
        for name in self.shape.weights:
            kind, weight, bias = name.split(".")[-1], weights.arrays[f"{name}.weight"], weights.arrays[f"{name}.bias"]
            if kind == "down":
                weight = weight[:, by_pixel]
            if kind == "up":
                weight, bias = weight[by_pixel], bias[by_pixel]
            layers.append((kind, self.binding.pack_weights(weight), bias))
        return layers

    def __call__(self, frame: FrameInput, tile_px: int | None = None) -> Doubled:
        rows, columns = frame.chroma.shape[1:]
        planes = frame.luma, frame.chroma, *(frame.previous or 3 * [None]), *(frame.following or 3 * [None])
        addresses, channels = tuple(None if plane is None else pointer(plane) for plane in planes), self.shape.features
        assert not self.shape.restoration or all(n.chroma is not None for n in (frame.previous, frame.following) if n)
        pointers = FramePointers(addresses, rows, columns, channels)
        luma, chroma = np.empty((4 * rows, 4 * columns), np.float32), np.empty((2, 2 * rows, 2 * columns), np.float32)
        features = reuse_buffer(frame.buffers, "features", rows, columns, channels)
        products = reuse_buffer(frame.buffers, "products", rows, columns, 4)
        self.binding.by_rows("write_features", rows, 112 * columns, byref(pointers), features, luma, chroma, products)
        network = self.external or partial(self.convolutions, buffers=frame.buffers)
        outputs = in_tiles(network, features.transpose(2, 0, 1)[None], np.empty_like, tile_px, self.shape.reach)
        arguments = byref(pointers), channels_last(outputs), products, c_float(frame.temporal_bias), luma, chroma
        self.binding.by_rows("add_detail", rows, 32 * columns, *arguments)
        if not np.isfinite(luma[::4].sum()):  # a row of every cell
            raise NotFiniteError(0)
        return luma, chroma

    def convolutions(self, features: Floats, buffers: dict[str, Floats] | None = None) -> Floats:
        """Do as `CompactNetwork`. The result lies in `buffers`, which each layer writes in turn."""
        buffers, image = {} if buffers is None else buffers, channels_last(features)
        fine, names, width = image, ["even", "odd"], self.shape.width
        int16, scratch = self.binding.int16, self.binding.functions.blocks_scratch
        bind, passes, height = self.binding.bind_rows, [], len(image)
        for kind, weights, bias in self.layers[:-1]:
            rows, columns, inputs = image.shape
            if kind == "down":
                assert rows % 2 == 0
                fine, fine_names, names = image, names, ["coarse even", "coarse odd"]
                image = reuse_buffer(buffers, names[1], rows // 2, columns // 2, len(bias))
                arguments = fine, columns // 2, width, len(bias), weights, bias, int16, image
                passes.append(Pass(bind("project_blocks", scratch(4 * width, len(bias)), *arguments), 2))
            elif kind == "up":
                arguments = image, columns, inputs, width, weights, bias, int16, fine
                passes.append(Pass(bind("add_to_blocks", scratch(inputs, 4 * width), *arguments), 2))
                image, names = fine, fine_names
            else:
                output = reuse_buffer(buffers, names[0], rows, columns, len(bias))
                convolve = self.binding.bind_convolution(image, weights, bias, output, residual=kind == "conv")
                passes.append(Pass(convolve, RESULTS * (height // rows)))
                image, names = output, names[::-1]
        run_passes(passes, height, self.binding.threads())
        _, weights, bias = self.layers[-1]  # with its own width, its bands lie elsewhere in the buffer
        output = reuse_buffer(buffers, names[0], *image.shape[:2], len(bias))
        self.binding.convolve_array(image, weights, bias, output, residual=False)
        return output.transpose(2, 0, 1)[None]


class KernelRestoration:
    """Share a restoration network's packed weights among all controls: packing takes as long as several frames."""

    def __init__(self, weights: CompactWeights, binding: Binding) -> None:
        self.packed = KernelDoubler(weights, binding)

    def build_doubler(self, controls: Controls) -> KernelDoubler:
        weights = self.packed.weights.folded(controls)
        doubler = KernelDoubler(weights, self.packed.binding)
        doubler.layers = [
            (kind, weight, weights.arrays[f"{name}.bias"] if name in weights.shape.shifted else bias)
            for name, (kind, weight, bias) in zip(weights.shape.weights, self.packed.layers, strict=True)
        ]
        return doubler


def channels_last(features: Floats) -> Floats:
    return np.ascontiguousarray(features[0].transpose(1, 2, 0))
