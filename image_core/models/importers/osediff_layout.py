"""Define the layout of the published `osediff.pkl`, read and written.

What its own test script and the importer take.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from torch import Tensor, nn

from image_core.errors import CheckpointError, OutputError
from image_core.lora import ALPHA, LoraWeights, group_targets, vae_targets
from image_core.models.importers.adapters import (
    UNET_GROUPS,
    AdapterKeys,
    list_unet_layers,
    read_adapters,
    select_tensors,
)
from image_core.storage.files import replacing
from image_core.storage.tensors import read_torch

UNET_KEYS = AdapterKeys(
    "state_dict_unet", "rank_unet", {f"default_{group}": f"unet_lora_{group}_modules" for group in UNET_GROUPS}
)
VAE_KEYS = AdapterKeys("state_dict_vae", "rank_vae", {"default_encoder": "vae_lora_encoder_modules"})
"""The file may hold adapters of the decoder too. Its authors' loader never applies them."""

CONV_IN = {"weight": "conv_in.base_layer.weight", "bias": "conv_in.base_layer.bias"}


@dataclass(frozen=True)
class OfficialWeights:
    """Hold the content of the published checkpoint: conv_in whole ("weight", "bias"), and LoRA of UNet and VAE."""

    conv_in: Mapping[str, Tensor]
    unet: LoraWeights
    vae: LoraWeights


def read_official(path: Path, unet: nn.Module, vae: nn.Module) -> OfficialWeights:
    """Read a pickle in the published layout, its three UNet adapters folded into one, checked against the base.

    Raises CheckpointError for anything else.
    """
    content = read_pickle(path)
    return OfficialWeights(
        read_conv_in(content[UNET_KEYS.tensors], unet, str(path)),
        read_adapters(content, UNET_KEYS, unet, list_unet_layers(unet), str(path)),
        read_adapters(content, VAE_KEYS, vae, vae_targets(vae), str(path)),
    )


def read_pickle(path: Path) -> dict[str, Any]:
    """Read the published checkpoint, without the tensors that its authors' loader ignores. Raises CheckpointError."""
    content = read_torch(path)
    refuse_namesake(content, path)
    for key in sorted((UNET_KEYS.entries | VAE_KEYS.entries) - content.keys()):
        raise CheckpointError(f"{path}: key {key!r} is missing; is this the published osediff.pkl?")
    used = {UNET_KEYS.tensors: (*UNET_KEYS.suffixes, *CONV_IN.values()), VAE_KEYS.tensors: VAE_KEYS.suffixes}
    return content | {key: select_tensors(content[key], suffixes, f"{path}: {key}") for key, suffixes in used.items()}


def refuse_namesake(content: Mapping[str, Any], path: Path) -> None:
    """Raise CheckpointError for the different file that AdcSR publishes as osediff.pkl."""
    if {"vae", "unet"} <= content.keys() and UNET_KEYS.tensors not in content:
        raise CheckpointError(
            f"{path}: this is the osediff.pkl of AdcSR's repository (keys vae, unet), which has another layout; "
            "use preset/models/osediff.pkl from https://github.com/cswry/OSEDiff"
        )


def read_conv_in(tensors: Mapping[str, Tensor], unet: nn.Module, where: str) -> dict[str, Tensor]:
    """Return the weight and bias of the retrained first convolution. Raises CheckpointError."""
    for name, key in CONV_IN.items():
        if key not in tensors:
            raise CheckpointError(f"{where}: tensor {key} is missing")
        expected = unet.get_parameter(f"conv_in.{name}").shape
        if tensors[key].shape != expected:
            shapes = f"{tuple(tensors[key].shape)}, expected {tuple(expected)}"
            raise CheckpointError(f"{where}: {key} has shape {shapes}; was it trained on another base?")
    return {name: tensors[key] for name, key in CONV_IN.items()}


def write_official(weights: OfficialWeights, path: Path, provenance: Mapping[str, Any]) -> None:
    """Write the published layout, which the official test script reads: the inverse of `read_official`.

    provenance: kept under a key of this name, of plain types. The layout holds no scale: the official code takes alpha
    8 at any rank. Raises OutputError if `path` exists, ValueError for another scale.
    """
    if path.exists():
        raise OutputError(f"{path}: exists already; remove it or choose another name")
    groups = group_targets(weights.unet.pairs)
    tensors = {CONV_IN[name]: tensor for name, tensor in weights.conv_in.items()}
    for group, names in groups.items():
        tensors |= unfold(weights.unet, names, f"default_{group}")
    content = {
        "rank_unet": find_rank(weights.unet),
        "rank_vae": find_rank(weights.vae),
        **{f"unet_lora_{group}_modules": names for group, names in groups.items()},
        "vae_lora_encoder_modules": list(weights.vae.pairs),
        "state_dict_unet": tensors,
        "state_dict_vae": unfold(weights.vae, list(weights.vae.pairs), "default_encoder"),
        "provenance": dict(provenance),
    }
    with replacing(path) as part:
        torch.save(content, part)


def find_rank(weights: LoraWeights) -> int:
    """Return the rank of the tensors. Raises ValueError for adapters that the published layout cannot express."""
    ranks = {len(down) for down, _ in weights.pairs.values()}
    if len(ranks) != 1:
        raise ValueError(f"the published layout has one LoRA rank for each network, got {sorted(ranks)}")
    rank = ranks.pop()
    if weights.scale != ALPHA / rank:
        raise ValueError(f"the published layout stands for a LoRA scale of {ALPHA / rank}, got {weights.scale}")
    return rank


def unfold(weights: LoraWeights, names: Sequence[str], adapter: str) -> dict[str, Tensor]:
    """Undo `fold` for some layers."""
    return {
        f"{name}.lora_{letter}.{adapter}.weight": tensor.contiguous()
        for name in names
        for letter, tensor in zip("AB", weights.pairs[name], strict=True)
    }
