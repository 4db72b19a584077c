"""Bundles of AdcSR and PiSA-SR with tiny random weights."""

import json
import shutil
from dataclasses import asdict, replace

import torch
from safetensors.torch import save_file

from image_core.bundle import WITHOUT_DIFFUSION, BundleConfig, new_bundle, read_bundle, write_config
from image_core.kinds import DISTILLED, DUAL_LORA
from image_core.models.importers.adcsr import AdcSR, AdcSRConfig
from image_core.models.load_generator import read_lora
from image_core.models.write_bundle import write_lora


def write_adcsr(path):
    torch.manual_seed(0)
    config = AdcSRConfig((48, 48, 48, 96), (32, 32, 32, 32))
    with new_bundle(path) as folder:
        (folder / "model.json").write_text(json.dumps(asdict(config)))
        save_file(AdcSR(config).state_dict(), folder / "model.safetensors")
        described = BundleConfig(path.name, "none", kind=DISTILLED, color_fix="adain", licence="", **WITHOUT_DIFFUSION)
        write_config(folder, described)
    return read_bundle(path)


def write_pisa_sr(path, osediff):
    """osediff: the folder of an unmerged bundle, whose adapters become the ones that restore."""
    torch.manual_seed(0)
    shutil.copytree(osediff, path, ignore=shutil.ignore_patterns("lora.vae.*", "text_encoder", "tokenizer"))
    adapters = read_lora(path / "lora.unet.safetensors")
    pairs = {name: (down, up.std() * torch.randn_like(up)) for name, (down, up) in adapters.pairs.items()}
    write_lora(path, "detail", replace(adapters, pairs=pairs))
    config = replace(read_bundle(osediff).config, name=path.name, kind=DUAL_LORA, prediction="residual", timestep=1)
    write_config(path, config)
    return read_bundle(path)
