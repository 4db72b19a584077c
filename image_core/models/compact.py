"""Read and write the compact network of `lite-x2`."""

import dataclasses
import json
import shutil
from pathlib import Path
from typing import Any

from safetensors.torch import save_file

from image_core.bundle import COMPACT, WITHOUT_DIFFUSION, Bundle, BundleConfig, inherited, new_bundle, write_config
from image_core.compact.network import CompactNetwork
from image_core.compact.on_torch import build_network
from image_core.compact.weights import read_weights


def read_compact(bundle: Bundle) -> CompactNetwork:
    """Verify the files of a bundle and build its network, in float32 on the CPU. Raises CheckpointError."""
    return build_network(read_weights(bundle))


def write_compact(
    path: Path, network: CompactNetwork, name: str, licence: str, card: dict[str, Any], parent: Bundle | None = None
) -> Bundle:
    """Write a bundle with the weights in float16, whole or not at all. Raises OutputError.

    parent: the model that was fine-tuned; its other networks and its controls are kept.
    """
    config = BundleConfig(name, COMPACT, color_fix="none", licence=licence, card=card, scale=2.0, **WITHOUT_DIFFUSION)
    with new_bundle(path) as part:
        if parent is not None:
            for file in parent.config.files:
                (part / file).parent.mkdir(parents=True, exist_ok=True)
                shutil.copyfile(parent.path / file, part / file)
            config = dataclasses.replace(config, controls=parent.config.controls, **inherited(parent.config))
        (part / "network.json").write_text(json.dumps(dataclasses.asdict(network.shape), indent=1) + "\n", "utf-8")
        weights = {key: value.half().contiguous() for key, value in network.state_dict().items()}
        save_file(weights, part / "network.safetensors")
        config = write_config(part, config)
    return Bundle(path, config)
