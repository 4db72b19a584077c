"""Make a bundle from the published `pisa_sr.pkl` and Stable Diffusion 2.1-base.

Sun et al., https://arxiv.org/abs/2412.03017: two sets of adapters on the same UNet, for fidelity and for detail.
"""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

import torch
from torch import nn

from image_core.bundle import Bundle, BundleConfig, new_bundle, write_config
from image_core.errors import CheckpointError
from image_core.kinds import DUAL_LORA
from image_core.lora import LoraWeights
from image_core.models.importers.adapters import UNET_GROUPS, AdapterKeys, list_unet_layers, read_adapters
from image_core.models.importers.base import build_empty_networks, check_base, load_unet, load_vae
from image_core.models.importers.base_formats import open_base
from image_core.models.importers.osediff import Ingredients
from image_core.models.licences import TINY_LICENCE
from image_core.models.published import PISA_SR
from image_core.models.tiny_decoder import copy_tiny
from image_core.models.write_bundle import describe_files, write_lora, write_network, write_prompts
from image_core.prompts.text_encoder import TextEncoder
from image_core.step import RESIDUAL
from image_core.storage.tensors import read_torch

FAMILIES = {"unet": "pix", "detail": "sem"}
"""The name of each set of adapters in a bundle, and in the published file."""


def is_checkpoint(content: Mapping[str, Any]) -> bool:
    return any(f"lora_rank_unet_{family}" in content for family in FAMILIES.values())


def read_families(path: Path, unet: nn.Module) -> dict[str, LoraWeights]:
    """Return both sets of adapters by their names in a bundle, checked against `unet`. Raises CheckpointError."""
    content = read_torch(path)
    families = {}
    for name, family in FAMILIES.items():
        lists = {f"default_{group}_{family}": f"unet_lora_{group}_modules_{family}" for group in UNET_GROUPS}
        keys = AdapterKeys("state_dict_unet", f"lora_rank_unet_{family}", lists)
        for key in sorted(keys.entries - content.keys()):
            raise CheckpointError(f"{path}: key {key!r} is missing; is this the published pisa_sr.pkl?")
        families[name] = read_adapters(content, keys, unet, list_unet_layers(unet), f"{path}: {family}")
    return families


def make_bundle(parts: Ingredients, out: Path, *, half: bool = False) -> Bundle:
    """Write the bundle `out`. half: store the base in float16. Raises CheckpointError or OutputError."""
    with new_bundle(out) as part:
        with open_base(parts.base, parts.tokenizer, part) as base:
            facts = check_base(base)
            _write_networks(part, base, parts.weights, torch.float16 if half else torch.float32)
        tiny = copy_tiny(parts.tiny_decoder, facts.latent_channels, part) if parts.tiny_decoder else None
        files = describe_files({"weights": parts.weights, "tiny_decoder": parts.tiny_decoder})
        config = BundleConfig(
            name=out.name,
            kind=DUAL_LORA,
            autoencoder="kl",
            prediction=RESIDUAL,
            timestep=1,
            alpha_bar=facts.alpha_bar,
            latent_scale=facts.latent_scale,
            color_fix="adain",
            prompts=("",),
            tiny_decoder=tiny,
            licence=PISA_SR.licence + (TINY_LICENCE if tiny else ""),
            card=PISA_SR.card | {"base": parts.base.name} | files,
        )
        config = write_config(part, config)
    return Bundle(out, config)


def _write_networks(folder: Path, base: Path, weights: Path, dtype: torch.dtype) -> None:
    """Write the base in `dtype`. The adapters and the embedding stay in float32, where rounding would lose bits."""
    unet, _ = build_empty_networks(base)
    for name, adapters in read_families(weights, unet).items():
        write_lora(folder, name, adapters)
    write_network(folder, "unet", load_unet(base, dtype))
    write_network(folder, "autoencoder", load_vae(base, dtype))
    write_prompts(folder, [TextEncoder(base).encode([""])])
