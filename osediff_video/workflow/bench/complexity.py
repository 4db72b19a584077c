"""Count what a model is: its parameters, and the multiplications of each part."""

from typing import Any

import numpy as np
import torch
from torch.utils.flop_counter import FlopCounterMode

from image_core.bundle import Bundle
from image_core.generator import Generator
from image_core.kinds import CASCADE, COMPACT
from image_core.models.load_generator import load_generator
from image_core.networks.compact.weights import read_weights
from image_core.storage.tensors import TensorFile

COUNTED_PX = 512
"""Multiplications are counted at this size, as the table of the paper has them."""


def count_complexity(bundle: Bundle) -> dict[str, Any]:
    """Return the columns of the paper's table of efficiency: parameters, those that are trained, steps, GMAC."""
    if bundle.config.kind == COMPACT:
        return compact_size(bundle)
    generator = load_generator(bundle, light=True)
    counted = gmac(generator)
    parameters = sum(parameter.numel() for parameter in generator.parameters())
    if bundle.config.kind == CASCADE:  # at x4 its compact network reads a sixteenth of the pixels
        weights = read_weights(bundle)
        parameters += sum(array.size for array in weights.arrays.values())
        counted["double"] = weights.shape.multiply_adds * COUNTED_PX**2 / 16 / 1e9
    adapters = [name for name in bundle.config.files if name.startswith("lora.")]
    trained = sum(int(np.prod(shape)) for name in adapters for shape in TensorFile(bundle.file(name)).shapes.values())
    if not adapters and not bundle.kind.is_large:
        trained = parameters
    return {
        "parameters_m": round(parameters / 1e6, 2),
        "trained_m": round(trained / 1e6, 2) if trained else None,  # merged adapters cannot be counted
        "steps": 1,
        f"gmac_{COUNTED_PX}": round(sum(counted.values()), 1),
        f"gmac_{COUNTED_PX}_of": {name: round(value, 2) for name, value in counted.items()},
    }


def compact_size(bundle: Bundle) -> dict[str, Any]:
    """Return the same columns for a compact model, which makes four pixels of each."""
    weights = read_weights(bundle)
    parameters_m = round(sum(array.size for array in weights.arrays.values()) / 1e6, 2)
    counted = round(weights.shape.multiply_adds * COUNTED_PX**2 / 4 / 1e9, 1)
    return {"parameters_m": parameters_m, "trained_m": parameters_m, "steps": 1, f"gmac_{COUNTED_PX}": counted}


def gmac(generator: Generator) -> dict[str, float]:
    """Return the multiplications of each part for one image of 512 x 512, in 1e9."""
    kind = next(generator.parameters())
    image = torch.zeros(1, 3, COUNTED_PX, COUNTED_PX, dtype=kind.dtype, device=kind.device)
    text = torch.zeros(1, 1, generator.unet.config.cross_attention_dim, dtype=kind.dtype, device=kind.device)
    counted = {}
    with torch.no_grad():
        latent = generator.encode(image)
        for name, part in (
            ("encode", lambda: generator.encode(image)),
            ("denoise", lambda: generator.denoise(latent, text)),
            ("decode", lambda: generator.decode(latent, image)),
        ):
            with FlopCounterMode(display=False) as counter:
                part()
            counted[name] = counter.get_total_flops() / 2 / 1e9
    return counted
