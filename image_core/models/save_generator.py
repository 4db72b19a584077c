"""Write a loaded generator as a new bundle, beside the other files of the one that it came from."""

import shutil
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import torch
from safetensors.torch import save_file
from torch import Tensor, nn

from image_core.bundle import LIGHT_UNET, Bundle, new_bundle, read_bundle, write_config
from image_core.errors import OseDiffError, OutputError
from image_core.generator import Generator
from image_core.lora import LoraWeights, merged
from image_core.models.load_generator import read_lora
from image_core.storage.permissions import staging_folder
from image_core.storage.tensors import TensorFile

MERGED_ADAPTERS = "lora.unet.safetensors", "lora.vae.safetensors"
DETAIL_ADAPTERS = "lora.detail.safetensors"


def save_generator(generator: nn.Module, source: Bundle, folder: Path) -> Bundle:
    """Write a folder that is new or empty, or holds an earlier save of the same model. Raises OutputError."""
    name = folder.resolve().name
    earlier = find_earlier_save(source, folder)
    if earlier is None:
        with suppress(OSError):  # writing names the cause, and refuses what is still there
            folder.parent.mkdir(parents=True, exist_ok=True)
            folder.rmdir()
        return write_generator(generator, source, folder, name)
    try:
        with staging_folder(folder) as staging:
            saved = write_generator(generator, source, staging / "new", name)
            for file in (*saved.config.files, "bundle.json"):  # the user's other files stay
                (folder / file).parent.mkdir(exist_ok=True)
                (saved.path / file).replace(folder / file)
        for file in earlier.config.files.keys() & MERGED_ADAPTERS:
            (folder / file).unlink()
    except OSError as error:
        raise OutputError(f"{folder}: the model cannot be written: {error}") from error
    return Bundle(folder, saved.config)


def find_earlier_save(source: Bundle, folder: Path) -> Bundle | None:
    """Return the bundle in a folder if it differs from the source only in its name and its weights."""
    try:
        found = read_bundle(folder)
    except OseDiffError:
        return None
    own = source.config
    has_same_files = found.config.files.keys() - MERGED_ADAPTERS == own.files.keys() - MERGED_ADAPTERS
    is_same = replace(found.config, name=own.name, files=own.files, networks=own.networks) == own
    return found if has_same_files and is_same else None


def write_generator(generator: nn.Module, source: Bundle, folder: Path, model_name: str) -> Bundle:
    networks = {f"{name}.safetensors": module for name, module in list_networks(generator, source).items()}
    with new_bundle(folder) as part:
        for name in source.config.files.keys() - MERGED_ADAPTERS:
            (part / name).parent.mkdir(parents=True, exist_ok=True)
            if name in networks:
                save_file(collect_tensors(networks[name], source, name), part / name)
            else:
                shutil.copyfile(source.file(name), part / name)
        config = write_config(part, replace(source.config, name=model_name))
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
