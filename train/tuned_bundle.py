"""Write the bundle of a fine-tuned model. It holds only the networks that were trained, so no other can run."""

import dataclasses
import json
import shutil
from pathlib import Path
from typing import Any

import torch
from safetensors.torch import save_file
from torch import Tensor

from image_core.autoencoder import LiteAutoencoder
from image_core.bundle import Bundle, new_bundle, write_config
from image_core.models.write_bundle import write_network
from image_core.networks.compact.weights import CLEAN
from train.settings.recipe import Recipe
from train.stages.tuning import check_scale, find_tunable, load_start
from train.state import load_partial


def write_tuned(
    recipe: Recipe, weights: dict[str, Tensor], scale: int, out: Path, name: str, card: dict[str, Any]
) -> Bundle:
    """Write `out` from the weights of a `TunedModel`, whole or not at all. Raises OutputError."""
    parent = find_tunable(recipe.start.generator)
    check_scale(parent, scale)
    model = load_start(recipe, torch.device("cpu"), weights)
    load_partial(model, weights, "checkpoint")
    config = dataclasses.replace(
        parent.config,
        name=name,
        card={"summary": f"{parent.config.name}, fine-tuned for x{scale}.", **card},
        scale=float(scale),
        controls=(),
        setting_of=None,
        defaults=None,
        partner=None,
        precision="fp32",  # a network that removes strong blur amplifies rounding too
        pinned=True,
        single_frame=recipe.data.frames == 1,
        source_chroma=round(float(model.source_chroma.detach()), 3),
    )
    network = model.recurrence.network
    with new_bundle(out) as part:
        (part / f"{CLEAN}.json").write_text(json.dumps(dataclasses.asdict(network.shape), indent=1) + "\n", "utf-8")
        tensors = {key: value.contiguous() for key, value in network.state_dict().items()}
        save_file(tensors, part / f"{CLEAN}.safetensors")
        if model.generator is not None:
            assert isinstance(model.generator.autoencoder, LiteAutoencoder)
            write_network(part, "unet", model.generator.unet)
            write_network(part, "autoencoder", model.generator.autoencoder)
            shutil.copyfile(parent.file("prompts.safetensors"), part / "prompts.safetensors")
        config = write_config(part, config)
    return Bundle(out, config)
