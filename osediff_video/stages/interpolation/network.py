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

from image_core.kernel.array_layers import ArrayConv
from image_core.kernel.choice import has_int16
from image_core.kernel.usable import shared_binding
from osediff_video.stages.interpolation.candidates import (
    CANDIDATE_FEATURES,
    CANDIDATES,
    extract_candidate_features,
    extract_layer_features,
    list_candidates,
    make_difference_matrix,
    measure_disagreement,
)
from osediff_video.stages.interpolation.flows import Pair
from osediff_video.stages.interpolation.grids import Array

WEIGHTS = Path(__file__).with_name("network.safetensors")

MOTIONS, LAYERS = 2, 6
LEAK = 0.2  # of the first activation: with a plain ReLU most channels die in training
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
        tensors = {name: tensor.astype(np.float32) for name, tensor in load_file(path).items()}
        first = tensors["selector.0.weight"]  # takes the place of `relate_features`
        tensors["selector.0.weight"] = np.einsum("ij,ojyx->oiyx", make_difference_matrix(), first)
        names = {name.rpartition(".")[0] for name in tensors}
        binding = shared_binding()
        binding = binding.with_int16() if binding and has_int16() else binding
        self.convs = {n: ArrayConv(binding, tensors[f"{n}.weight"], tensors[f"{n}.bias"]) for n in names}

    def __call__(self, pair: Pair, time: float) -> Layers:
        """Return the layers of the picture at a time between 0 and 1."""
        found = list_candidates(pair, time)
        features, (height, width) = extract_candidate_features(pair, found, time), found.shape[1:3]
        hidden, scores = self.unet("selector", features)
        costs = np.ascontiguousarray(features[..., ::CANDIDATE_FEATURES].transpose(2, 0, 1)[:CANDIDATES])
        shares = softmax(scores[: MOTIONS * CANDIDATES].reshape(MOTIONS, CANDIDATES, height, width) - COST_GAIN * costs)
        motions = np.stack([(shares * found[..., axis]).sum(1) for axis in (0, 1)], 1)
        fields = np.stack([cv2.merge(list(motion)) for motion in motions])
        seen = extract_layer_features(pair.first, pair.second, pair.still, fields, time)
        outputs, spread = self.unet("refiner", seen, hidden)[1], measure_disagreement(found)
        corrections = outputs[: 4 * MOTIONS].reshape(-1, 2, height, width)
        corrected = motions.repeat(2, 0) + corrections * spread
        logits = np.empty((LAYERS, 2 * height, 2 * width), np.float32)
        for place in range(4):
            logits[:, place // 2 :: 2, place % 2 :: 2] = outputs[4 * MOTIONS + place :: 4]
        logits += np.log([1 - time, time] * (LAYERS // 2), dtype=np.float32)[:, None, None]
        reach = np.array([-time, 1 - time] * MOTIONS, np.float32)[:, None, None, None]
        return Layers(corrected * reach, softmax(logits))

    def unet(self, name: str, features: Array, earlier: Array | None = None) -> tuple[Array, Array]:
        """Return the last hidden layer, (h, w, C), and the outputs, (C, h, w)."""

        def layer(number: int, image: Array, residual: bool = True) -> Array:
            result = self.convs[f"{name}.{number}"](image, silu=residual)
            return np.add(result, image, out=result) if residual else result

        top = layer(0, features, False)
        np.maximum(top, LEAK * top, out=top)
        if earlier is not None:
            top += earlier
        middle = layer(2, layer(1, pool_image(top), False))
        add_enlarged(middle, layer(4, layer(3, pool_image(middle))))
        add_enlarged(top, layer(6, layer(5, middle), False))
        hidden = layer(7, top)
        outputs = layer(8, hidden, False)
        return hidden, cv2.transpose(outputs.reshape(-1, outputs.shape[2])).reshape(-1, *outputs.shape[:2])


@cache
def load_network() -> Network:
    return Network(WEIGHTS)


def pool_image(image: Array) -> Array:
    rows = image[::2] + image[1::2]
    left, right = rows[:, ::2], rows[:, 1::2]
    return (left + right) / 4


def add_enlarged(image: Array, small: Array) -> None:
    pairs_of_rows = image.reshape(len(small), 2, *image.shape[1:])
    pairs_of_rows += small.repeat(2, 1)[:, None]


def softmax(logits: Array) -> Array:
    """Turn (..., C, h, w) into shares of the C channels, in place. None is 0, or slow for being subnormal."""
    logits -= logits.max(-3, keepdims=True)
    np.maximum(logits, -20, out=logits)
    np.exp(logits, out=logits)
    logits /= logits.sum(-3, keepdims=True)
    return logits
