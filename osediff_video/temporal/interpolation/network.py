"""Run the two small U-Nets of frame interpolation on the kernel. Needs no torch.

The selector mixes the candidates into two motions for each cell. The refiner corrects these, and weighs six layers:
each picture moved by either motion, and unmoved. train/small_networks/interpolation.py computes the same in torch.
"""

from functools import cache
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
from safetensors.numpy import load_file

from image_core.backends.kernel.binding import aligned
from image_core.backends.kernel.usable import shared_binding
from osediff_video.temporal.interpolation.candidates import (
    CANDIDATE_FEATURES,
    CANDIDATES,
    candidate_features,
    candidates,
    disagreement,
    layer_features,
)
from osediff_video.temporal.interpolation.flows import Pair
from osediff_video.temporal.interpolation.grids import Array

WEIGHTS = Path(__file__).with_name("network.safetensors")

MOTIONS, LAYERS = 2, 6
COST_GAIN = 4.0
"""Before training, the selector prefers by so much the candidates that match well."""


class Layers(NamedTuple):
    """Say how to mix a picture. Even layers come from the first picture, odd ones from the second.

    offsets: (4, 2, h, w) for each cell, where the moved layers are sampled. weights: (6, 2h, 2w), which sum to 1.
    """

    offsets: Array
    weights: Array


class Network:
    """Hold the weights, as the kernel reads them."""

    def __init__(self, path: Path) -> None:
        self.binding = shared_binding()
        self.tensors = {name: tensor.astype(np.float32) for name, tensor in load_file(path).items()}
        if self.binding:
            self.tensors |= {name: self.binding.prepared(one) for name, one in self.tensors.items() if one.ndim == 4}

    def __call__(self, pair: Pair, time: float) -> Layers:
        """Return the layers of the picture at a time between 0 and 1."""
        found = candidates(pair, time)
        features, (height, width) = candidate_features(pair, found, time), found.shape[1:3]
        hidden, scores = self.unet("selector", features)
        costs = np.ascontiguousarray(features[..., ::CANDIDATE_FEATURES].transpose(2, 0, 1))
        shares = softmax(scores.reshape(MOTIONS, CANDIDATES, height, width) - COST_GAIN * costs)
        motions = np.stack([(shares * found[..., axis]).sum(1) for axis in (0, 1)], 1)
        fields = np.stack([cv2.merge(list(motion)) for motion in motions])
        outputs = self.unet("refiner", layer_features(pair.first.half, pair.second.half, fields, time), hidden)[1]
        corrected = motions.repeat(2, 0) + outputs[: 4 * MOTIONS].reshape(-1, 2, height, width) * disagreement(found)
        logits = np.empty((LAYERS, 2 * height, 2 * width), np.float32)
        for place in range(4):
            logits[:, place // 2 :: 2, place % 2 :: 2] = outputs[4 * MOTIONS + place :: 4]
        logits += np.log([1 - time, time] * (LAYERS // 2), dtype=np.float32)[:, None, None]
        reach = np.array([-time, 1 - time] * MOTIONS, np.float32)[:, None, None, None]
        return Layers(corrected * reach, softmax(logits))

    def unet(self, name: str, features: Array, earlier: Array | None = None) -> tuple[Array, Array]:
        """Return the last hidden layer, (h, w, C), and the outputs, (C, h, w)."""

        def layer(number: int, image: Array, residual: bool = True) -> Array:
            return self.convolve(f"{name}.{number}", image, residual)

        top = layer(0, features, False)
        np.maximum(top, 0, out=top)
        if earlier is not None:
            top += earlier
        middle = layer(2, layer(1, pooled(top), False))
        add_enlarged(middle, layer(4, layer(3, pooled(middle))))
        add_enlarged(top, layer(6, layer(5, middle), False))
        hidden = layer(7, top)
        outputs = layer(8, hidden, False)
        return hidden, cv2.transpose(outputs.reshape(-1, outputs.shape[2])).reshape(-1, *outputs.shape[:2])

    def convolve(self, name: str, image: Array, residual: bool) -> Array:
        """Return a 3x3 convolution; with `residual` its SiLU plus the image."""
        weight, bias, (height, width) = self.tensors[f"{name}.weight"], self.tensors[f"{name}.bias"], image.shape[:2]
        if self.binding:
            output = aligned(height * width * len(bias)).reshape(height, width, -1)
            self.binding.convolve_array(image, weight, bias, output, residual)
            return output
        padded, taps = np.pad(image, ((1, 1), (1, 1), (0, 0))), np.ascontiguousarray(weight.T)
        output = sum((padded[y : y + height, x : x + width] @ taps[x, y] for y, x in np.ndindex(3, 3)), bias)
        return image + output * (1 + np.tanh(output / 2)) / 2 if residual else output


@cache
def bundled_network() -> Network:
    return Network(WEIGHTS)


def pooled(image: Array) -> Array:
    rows = image[::2] + image[1::2]
    return (rows[:, ::2] + rows[:, 1::2]) / 4


def add_enlarged(image: Array, small: Array) -> None:
    pairs_of_rows = image.reshape(len(small), 2, *image.shape[1:])
    pairs_of_rows += small.repeat(2, 1)[:, None]


def softmax(logits: Array) -> Array:
    """Turn (..., C, h, w) into shares of the C channels, in place. None is 0, or slow for being subnormal."""
    logits -= logits.max(-3, keepdims=True)
    np.exp(np.maximum(logits, -20, out=logits), out=logits)
    logits /= logits.sum(-3, keepdims=True)
    return logits
