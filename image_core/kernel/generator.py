"""Compute `LiteAutoencoder` and `ConvUNet` on arrays, (H, W, C), from their state dictionaries. Needs no torch."""

import math
from collections.abc import Callable, Mapping, Sequence

import numpy as np

from image_core.device.processor import default_threads
from image_core.device.recycling import recycled
from image_core.images import LATENT_PX
from image_core.kernel.array_layers import ArrayConv, allocate_array, unshuffle_pixels
from image_core.kernel.binding import RESULTS, Binding, Floats
from image_core.step import OneStep
from image_core.storage.reuse import derive

STRIP_CELLS = 120
"""Rows that the decoder computes at once. So its features take little memory at any size."""


class Layers:
    """Build the layers of a state dictionary."""

    def __init__(self, state: Mapping[str, Floats], binding: Binding) -> None:
        self.state, self.binding = state, binding
        self.packer = binding.with_threads(default_threads)  # kept layers must not keep a model's workers alive

    def conv(self, name: str, side_in: int = 1, side_out: int = 1, factor: float = 1, stride: int = 1) -> ArrayConv:
        def pack() -> ArrayConv:
            return ArrayConv(self.packer, *self.reorder(name, side_in, side_out, factor), stride)

        return derive(self.state, (name, self.binding.layout), pack).with_binding(self.binding)

    def conv_rows(self, name: str, side_out: int) -> list[ArrayConv]:
        """Return a convolution for each row of the blocks."""
        binding = self.binding.with_int16(False)  # `write_spaced` has none

        def pack() -> list[ArrayConv]:
            weights, biases = (np.split(one, side_out) for one in self.reorder(name, 1, side_out, 1))
            return [ArrayConv(self.packer.with_int16(False), *pair) for pair in zip(weights, biases, strict=True)]

        return [conv.with_binding(binding) for conv in derive(self.state, (name, binding.layout), pack)]

    def reorder(self, name: str, side_in: int, side_out: int, factor: float) -> tuple[Floats, Floats]:
        """Return weight and bias for blocks of these sides, ordered as by `unshuffle_pixels`, not as in torch."""
        weight, bias = (self.state[f"{name}.{part}"] * np.float32(factor) for part in ("weight", "bias"))
        outputs, inputs = (
            np.arange(count).reshape(-1, side**2).T.ravel()
            for count, side in zip(weight.shape[:2], (side_out, side_in), strict=True)
        )
        return weight[outputs][:, inputs], bias[outputs]

    def blocks(self, name: str) -> list[Callable[[Floats], Floats]]:
        """Return the residual blocks of a sequence. Each overwrites its input."""
        names = (f"{name}.{number}" for number in range(len(self.state)))
        return [self.block(one) for one in names if f"{one}.conv1.bias" in self.state]

    def block(self, name: str) -> Callable[[Floats], Floats]:
        first, second = self.conv(f"{name}.conv1"), self.conv(f"{name}.conv2")
        return lambda features: second(first(features, silu=True), into=features)


class ArrayAutoencoder:
    """Encode and decode an image in [-1, 1] whose sides are multiples of 8."""

    def __init__(self, state: Mapping[str, Floats], binding: Binding) -> None:
        layers, self.binding = Layers(state, binding), binding
        self.width, self.cell_px = len(state["from_image.bias"]), math.isqrt(len(state["to_patch.bias"]) // 3)
        self.growth = LATENT_PX // self.cell_px
        self.projection, self.first = layers.conv("projection", LATENT_PX), layers.conv("encoder.0", LATENT_PX)
        self.encoder, self.decoder = layers.blocks("encoder"), layers.blocks("decoder")
        self.last = layers.conv(f"encoder.{len(self.encoder) + 1}")
        self.from_latent = layers.conv_rows("from_latent", self.growth)
        self.from_image = layers.conv("from_image", self.cell_px)
        self.to_patch = layers.conv("to_patch", side_out=self.cell_px, factor=0.1)
        # whole tiles of the convolution, which then rounds alike in every strip
        self.margin = -(-(2 * len(self.decoder) + 2) // RESULTS) * RESULTS

    def encode(self, image: Floats) -> Floats:
        strips = (unshuffle_pixels(self.binding, image[top : top + 32], LATENT_PX) for top in range(0, len(image), 32))
        features, linear = map(np.concatenate, zip(*((self.first(x), self.projection(x)) for x in strips), strict=True))
        for block in self.encoder:
            features = block(features)
        return self.last(features, into=linear)

    def decode(
        self,
        latent: Floats,
        image: Floats,
        tile_px: int | None = None,
        progress: Callable[[float], None] = lambda _: None,
    ) -> Floats:
        """Decode in strips, of no more pixels than a tile has."""
        result, side, rows = recycled(*image.shape), self.cell_px, len(image) // self.cell_px
        fitting = STRIP_CELLS if tile_px is None else tile_px**2 // (side * image.shape[1])
        step = min(STRIP_CELLS, max(1, fitting // RESULTS) * RESULTS)
        for top in range(0, rows, step):
            first, end = max(0, top - self.margin), min(rows, top + step + self.margin)
            cells = unshuffle_pixels(self.binding, image[side * first : side * end], side)
            features = self.from_image(cells, into=self.grown(latent, first, end))
            for block in self.decoder:
                features = block(features)
            kept = self.to_patch(features, into=cells)[top - first : top - first + step]
            del features  # or they would stay beside those of the next strip
            self.binding.by_rows("shuffle", len(kept), 0, kept, None, *kept.shape[1:], side, result[side * top :])
            progress(min(1.0, (top + step) / rows))
        return result

    def grown(self, latent: Floats, first: int, end: int) -> Floats:
        """Return what the latent adds to some rows of cells."""
        growth, top = self.growth, max(0, first // self.growth - 1)
        part = latent[top : -(-end // growth) + 1]
        cells = allocate_array(growth * len(part), growth * part.shape[1], self.width)
        for row, conv in enumerate(self.from_latent):
            conv.write_spaced(part, cells[row:], growth)
        return cells[first - growth * top : end - growth * top]


class ArrayUNet:
    """Predict the noise in a latent."""

    def __init__(self, state: Mapping[str, Floats], binding: Binding) -> None:
        layers = Layers(state, binding)
        self.first, self.last = layers.conv("conv_in"), layers.conv("conv_out")
        self.down, self.up = layers.blocks("down"), layers.blocks("up")
        self.halve = [layers.conv(f"halve.{level}", stride=2) for level in range(len(self.down) - 1)]
        self.narrow = [layers.conv(f"narrow.{level}") for level in range(len(self.halve))]

    def __call__(self, latent: Floats) -> Floats:
        return self.last(self.from_level(0, self.first(latent)))

    def from_level(self, level: int, features: Floats) -> Floats:
        features = self.down[level](features)
        if level < len(self.halve):
            coarse = self.narrow[level](self.from_level(level + 1, self.halve[level](features)))
            features += coarse.repeat(2, 0).repeat(2, 1)[: len(features), : features.shape[1]]
        return self.up[level](features)


class ArrayGenerator(OneStep):
    """Supply the step with both networks, for batches (B, H, W, C)."""

    encodes_noisy = True

    def __init__(
        self,
        autoencoder: Mapping[str, Floats],
        unet: Mapping[str, Floats],
        alpha_bar: float,
        prediction: str,
        binding: Binding,
    ) -> None:
        self.autoencoder = ArrayAutoencoder(autoencoder, binding)
        self.unet = ArrayUNet(unet, binding)
        self.alpha_bar = alpha_bar
        self.prediction = prediction

    def encode(self, images: Floats) -> Floats:
        return stack_arrays([self.autoencoder.encode(image) for image in images])

    def predict_noise(self, latents: Floats, _embedding: None) -> Floats:
        return stack_arrays([self.unet(latent) for latent in latents])


def stack_arrays(arrays: Sequence[Floats]) -> Floats:
    """Return arrays as a batch; a single one is not copied."""
    return arrays[0][None] if len(arrays) == 1 else np.stack(arrays)
