"""Convert between bundles and the compact network in torch, for training and export."""

import dataclasses
import json
import shutil
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from safetensors.torch import save_file
from torch import Tensor

from image_core.bundle import (
    COMPACT,
    WITHOUT_DIFFUSION,
    Bundle,
    BundleConfig,
    inherit_description,
    new_bundle,
    write_config,
)
from image_core.networks.compact.network import CompactNetwork
from image_core.networks.compact.on_torch import build_network
from image_core.networks.compact.weights import CLEAN, RESTORATION, read_weights


def read_compact(bundle: Bundle) -> CompactNetwork:
    """Verify the files of a bundle and build its network, in float32 on the CPU. Raises CheckpointError."""
    return build_network(read_weights(bundle))


def write_compact(
    path: Path,
    network: CompactNetwork,
    name: str,
    licence: str,
    card: dict[str, Any],
    parent: Bundle | None = None,
    controls: Mapping[str, Tensor] | None = None,
) -> Bundle:
    """Write a bundle with the weights in float16, whole or not at all. Raises OutputError.

    parent: the model that was fine-tuned; its other networks and its controls are kept. A restoration network
    needs one that has an estimator. controls: the weights that turn the controls into its biases.
    """
    config = BundleConfig(name, COMPACT, color_fix="none", licence=licence, card=card, scale=2.0, **WITHOUT_DIFFUSION)
    with new_bundle(path) as part:
        if parent is not None:
            for file in parent.config.files:
                (part / file).parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(parent.path / file, part / file)
            kept = {key: getattr(parent.config, key) for key in ("controls", "setting_of", "defaults", "deinterlacer")}
            config = dataclasses.replace(config, **kept, **inherit_description(parent.config))
        shape = dataclasses.asdict(network.shape)
        stem = RESTORATION if shape.pop("restoration") else CLEAN
        (part / f"{stem}.json").write_text(json.dumps(shape, indent=1) + "\n", "utf-8")
        weights = network.state_dict() | {f"controls.{key}": value for key, value in (controls or {}).items()}
        save_file({key: value.half().contiguous() for key, value in weights.items()}, part / f"{stem}.safetensors")
        config = write_config(part, config)
    return Bundle(path, config)
