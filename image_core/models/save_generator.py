"""Write a loaded generator as a new bundle, beside the other files of the one that it came from."""

import shutil
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import torch
from safetensors.torch import save_file
from torch import Tensor, nn

from image_core.bundle import LIGHT_UNET, Bundle, new_bundle, write_config
from image_core.generator import Generator
from image_core.lora import LoraWeights, merged
from image_core.models.load_generator import read_lora
from image_core.storage.tensors import TensorFile

MERGED_ADAPTERS = "lora.unet.safetensors", "lora.vae.safetensors"
DETAIL_ADAPTERS = "lora.detail.safetensors"


def save_generator(generator: nn.Module, source: Bundle, folder: Path) -> Bundle:
    """Write a folder that is new or empty. Raises OutputError."""
    networks = {f"{name}.safetensors": module for name, module in list_networks(generator, source).items()}
    with suppress(OSError):  # what is still there then is refused
        folder.rmdir()
    with new_bundle(folder) as part:
        for name in source.config.files.keys() - MERGED_ADAPTERS:
            (part / name).parent.mkdir(parents=True, exist_ok=True)
            if name in networks:
                save_file(collect_tensors(networks[name], source, name), part / name)
            else:
                shutil.copyfile(source.file(name), part / name)
        config = write_config(part, replace(source.config, name=folder.resolve().name))
    return Bundle(folder, config)


def list_networks(generator: nn.Module, source: Bundle) -> dict[str, Any]:
    """Return the modules by the names of their files."""
    if not isinstance(generator, Generator):
        return {"model": generator}
    unet = LIGHT_UNET if source.has_light_unet else "unet"
    return {unet: generator.unet, "autoencoder": getattr(generator.autoencoder, "vae", generator.autoencoder)}


def collect_tensors(module: nn.Module, source: Bundle, name: str) -> dict[str, Tensor]:
    """Return the tensors of a file with the module's values. Those that it has freed, as a replaced decoder, stay."""
    own = {key.replace("conv_out.layer.", "conv_out."): value for key, value in module.state_dict().items()}
    # the detail of PiSA-SR stays an adapter, which `--strength` weighs
    has_detail = name == "unet.safetensors" and source.holds(DETAIL_ADAPTERS)
    detail = read_lora(source.file(DETAIL_ADAPTERS)) if has_detail else LoraWeights({})
    stored = TensorFile(source.file(name))
    tensors = {}
    for key in stored:
        tensor = merged(key, own[key].cpu(), detail, strength=-1) if key in own else stored[key]
        tensors[key] = (tensor.float() if tensor.dtype == torch.bfloat16 else tensor).contiguous()
    return tensors
