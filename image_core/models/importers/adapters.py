"""Read LoRA adapters from a checkpoint that names them as peft does: `LAYER.lora_A.ADAPTER.weight`."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor, nn

from image_core.errors import CheckpointError
from image_core.lora import ALPHA, LoraWeights, check_weights, unet_targets
from image_core.storage.tensors import check_finite, plain_tensors

UNET_GROUPS = ("encoder", "decoder", "others")
"""The published code splits the UNet's layers among three adapters."""


@dataclass(frozen=True)
class AdapterKeys:
    """Name the entries of a checkpoint that make up one set of adapters.

    tensors: the state dict. rank: the LoRA rank. layers: for each adapter's name, the list of its layers.
    """

    tensors: str
    rank: str
    layers: Mapping[str, str]

    @property
    def entries(self) -> set[str]:
        return {self.tensors, self.rank, *self.layers.values()}

    @property
    def suffixes(self) -> tuple[str, ...]:
        return tuple(f".lora_{letter}.{adapter}.weight" for adapter in self.layers for letter in "AB")


def select_tensors(state: object, suffixes: tuple[str, ...], where: str) -> dict[str, Tensor]:
    """Return float32 copies of the tensors whose names end in one of `suffixes`. Raises CheckpointError."""
    if isinstance(state, Mapping):
        state = {key: value for key, value in state.items() if isinstance(key, str) and key.endswith(suffixes)}
    tensors = plain_tensors(state, where, least=0)
    for name, tensor in tensors.items():
        if not tensor.is_floating_point():
            raise CheckpointError(f"{where}: {name} holds {tensor.dtype}, expected floating-point numbers")
        check_finite(tensor, tensor, f"{where}: {name}")
    return {name: tensor.detach().to(torch.float32, copy=True) for name, tensor in tensors.items()}


def fold(tensors: Mapping[str, Tensor], where: str) -> dict[str, dict[str, Tensor]]:
    """Group adapter tensors as {layer: {"A": tensor, "B": tensor}}. Raises CheckpointError if adapters overlap."""
    folded: dict[str, dict[str, Tensor]] = {}
    for key, tensor in tensors.items():
        layer, _, rest = key.partition(".lora_")
        pair = folded.setdefault(layer, {})
        if rest[:1] in pair:
            raise CheckpointError(f"{where}: {layer} has several adapters, expected one")
        pair[rest[:1]] = tensor
    return folded


def list_unet_layers(unet: nn.Module) -> list[str]:
    return [name for names in unet_targets(unet).values() for name in names]


def read_adapters(
    content: Mapping[str, Any], keys: AdapterKeys, module: nn.Module, layers: Sequence[str], where: str
) -> LoraWeights:
    """Return the adapters of `layers`, checked against `module`, which may be on the meta device.

    Raises CheckpointError naming the first adapter that is missing or misshapen.
    """
    adapters = fold(select_tensors(content[keys.tensors], keys.suffixes, where), where)
    _refuse_listed(adapters.keys() - set(layers), content, keys, where)
    for name in layers:
        if name not in adapters:
            raise CheckpointError(f"{where}: {name} has no LoRA in the checkpoint; was it trained on another base?")
        for letter in sorted({"A", "B"} - adapters[name].keys()):
            raise CheckpointError(f"{where}: {name}.lora_{letter} is missing")
    rank = content[keys.rank]
    if not isinstance(rank, int) or rank < 1:
        raise CheckpointError(f"{where}: {keys.rank} is not a positive integer")
    weights = LoraWeights({name: (adapters[name]["A"], adapters[name]["B"]) for name in layers}, ALPHA / rank)
    check_weights(module, weights, where)
    for name, (down, _) in weights.pairs.items():
        if len(down) != rank:
            raise CheckpointError(f"{where}: LoRA of {name} has rank {len(down)}, but {keys.rank} is {rank}")
    return weights


def _refuse_listed(extra: Collection[str], content: Mapping[str, Any], keys: AdapterKeys, where: str) -> None:
    """Refuse extra adapters that the published loader would apply. It ignores those that the file does not list."""
    lists = [content[key] for key in keys.layers.values() if isinstance(content[key], list | tuple | set)]
    for name in sorted(extra):
        if any(name in listed for listed in lists):
            raise CheckpointError(
                f"{where}: {name} has LoRA, but is not an adapted layer of the base; was it trained on another base?"
            )
