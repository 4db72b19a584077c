"""Write seeded files in the published layouts, and let `models pull` take them from a local server."""

import hashlib
import json
import math
import shutil
import sys
import zlib
from dataclasses import replace
from pathlib import Path
from types import ModuleType

import numpy as np
import pytest
import torch
from safetensors.torch import load_file, save_file

from image_core.lora import RANK, unet_targets
from image_core.models.download import pull as downloads
from image_core.models.download_sources import Download, Link
from image_core.models.importers.adcsr import AdcSR, AdcSRConfig
from image_core.models.importers.base import build_empty_networks
from image_core.models.published import KNOWN, SD21_BASE, TAGGER
from tests.support.hub_server import hash_file
from tests.support.tiny_models import draw_adapters

BASE_MIRROR = SD21_BASE.sources[1]  # the first is gone
NETWORK = "net_params_200.pkl"
DECODER = "halfDecoder.ckpt"
LIGHTNING = "pytorch_lightning.callbacks.model_checkpoint"


def draw_tensor(key: str, shape) -> torch.Tensor:
    """Return the seeded tensor for this key, by the rule that the reference outputs were computed with."""
    uniform = np.random.RandomState(zlib.crc32(key.encode())).uniform(-1, 1, shape)
    if len(shape) > 1:
        values = uniform * math.sqrt(3 / math.prod(shape[1:]))
    elif key.endswith(("weight", "scale", "gate")):
        values = 1 + uniform / 10
    else:
        values = uniform / 10
    return torch.from_numpy(values.astype(np.float32))


def list_tiny_adcsr() -> dict:
    """Return the layout of the smallest AdcSR, for tests that compare with no reference."""
    with torch.device("meta"):
        state = AdcSR(AdcSRConfig((48,) * 4, (32,) * 4)).state_dict()
    layout = {file: {"shapes": {}, "aliases": {}} for file in (NETWORK, DECODER)}
    for key, tensor in state.items():
        name = key.replace("unet.", "module.body.1.").replace("decoder.mid_block.", "module.body.2.")
        layout[DECODER if name == key else NETWORK]["shapes"][name] = tuple(tensor.shape)
    return layout


def write_adcsr(folder: Path, layout: dict | None = None) -> tuple[Path, Path]:
    """Write AdcSR's network and decoder. layout: the shapes and aliases in each file; None is a tiny model."""
    layout = layout or list_tiny_adcsr()
    network = {key: draw_tensor(key, shape) for key, shape in layout[NETWORK]["shapes"].items()}
    network |= {alias: network[key] for alias, key in layout[NETWORK]["aliases"].items()}
    torch.save(network, folder / NETWORK)
    decoder = {key: draw_tensor(key, shape) for key, shape in layout[DECODER]["shapes"].items()}
    decoder |= {
        f"{name}.weight": torch.ones(4) for name in ("encoder.conv_in", "quant_conv", "post_quant_conv", "loss")
    }
    save_like_lightning(decoder, folder / DECODER)
    return folder / NETWORK, folder / DECODER


def save_like_lightning(tensors: dict, path: Path) -> None:
    """Save a checkpoint that names Lightning's ModelCheckpoint, which is not installed."""
    module = ModuleType(LIGHTNING)
    module.ModelCheckpoint = type("ModelCheckpoint", (), {"__module__": LIGHTNING})
    callbacks = {module.ModelCheckpoint: {"best_model_score": torch.tensor(0.1)}}
    with pytest.MonkeyPatch.context() as patch:
        patch.setitem(sys.modules, LIGHTNING, module)
        patch.setitem(sys.modules, "pytorch_lightning", module)
        torch.save({"epoch": 3, "state_dict": tensors, "callbacks": callbacks, "optimizer_states": [{}]}, path)


def write_pisa_sr(base: Path, path: Path, rank_sem: int = RANK, deviation: float = 0.1) -> Path:
    """Write random adapters for `base` in the layout of pisa_sr.pkl."""
    unet, _ = build_empty_networks(base)
    draw = torch.Generator().manual_seed(3)
    content = {"state_dict_unet": {}}
    for family, rank in {"pix": RANK, "sem": rank_sem}.items():
        content[f"lora_rank_unet_{family}"] = rank
        for group, names in unet_targets(unet).items():
            content[f"unet_lora_{group}_modules_{family}"] = names
            content["state_dict_unet"] |= draw_adapters(unet, names, f"default_{group}_{family}", rank, draw, deviation)
    torch.save(content, path)
    return path


def locate_served(root: Path, download: Download) -> Path:
    """Return the folder from which the server at `root` serves a download."""
    if download.folder == SD21_BASE.folder:
        return root / BASE_MIRROR
    if download.links or "://" in download.sources[0]:
        return root / download.folder
    return root / download.sources[0]


def serve_base(root: Path, base: Path) -> None:
    """Serve a base as the Hub does: in half precision, under the names of the fp16 variant."""
    for path in SD21_BASE.files:
        source = base / path.replace(".fp16", "")
        target = root / BASE_MIRROR / path
        target.parent.mkdir(parents=True, exist_ok=True)
        if source.suffix == ".safetensors":
            save_file({key: tensor.half() for key, tensor in load_file(source).items()}, target, {"format": "pt"})
        else:
            target.write_bytes(source.read_bytes() if source.exists() else b"{}")


def serve_file(root: Path, name: str, file: Path, role: str = "weights") -> None:
    """Serve `file` as a published file of the model `name`."""
    path = KNOWN[name].files[role]
    target = locate_served(root, KNOWN[name].find_download(path)) / path
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copyfile(file, target)


def serve_adcsr(root: Path, network: Path, decoder: Path) -> None:
    serve_file(root, "adcsr", network)
    serve_file(root, "adcsr", decoder, "decoder")


def serve_tagger(root: Path, ram: Path) -> None:
    for download in TAGGER:
        shutil.copytree(ram, locate_served(root, download))


def redirect_downloads(patch: pytest.MonkeyPatch, root: Path, address: str, folder: Path) -> None:
    """Point every published address at the local server, and pin the hashes of what it serves now.

    folder: takes the downloads.
    """

    def redirect(download: Download) -> Download:
        served = locate_served(root, download)
        local = f"{address}/{download.folder}"
        digests = {
            path: hash_file(served / path, as_blob=len(digest) == 40)
            for path, digest in download.files.items()
            if digest and (served / path).exists()
        }
        return replace(
            download,
            files=download.files | digests,
            sources=tuple(dict.fromkeys(local if "://" in source else source for source in download.sources)),
            links={path: Link(f"{local}/{path}?export=download") for path in download.links},
        )

    base = redirect(SD21_BASE)
    for name, model in KNOWN.items():
        local = {"download": redirect(model.download), "companion": model.companion and redirect(model.companion)}
        patch.setitem(KNOWN, name, replace(model, base=model.base and base, **local))
    patch.setattr(downloads, "TAGGER", tuple(map(redirect, TAGGER)))
    patch.setattr(downloads, "downloads_folder", lambda: folder)
    # a pull checks for the real models' gigabytes, which the tiny ones do not need
    patch.setattr(shutil, "disk_usage", lambda _: shutil._ntuple_diskusage(10**12, 0, 10**12))
    template = address + "/{repo_id}/resolve/{revision}/{filename}"
    patch.setattr("huggingface_hub.constants.HUGGINGFACE_CO_URL_TEMPLATE", template)
    patch.setattr("huggingface_hub.constants.HF_HUB_CACHE", str(folder.with_name("hub-cache")))
    patch.setattr("huggingface_hub.constants.HF_HUB_OFFLINE", False)


def copy_as_published(bundle, target):
    """Copy a tiny bundle, with the card that the published weights get."""
    shutil.copytree(bundle, target)
    description = json.loads((target / "bundle.json").read_text())
    description["card"]["published"] = True
    (target / "bundle.json").write_text(json.dumps(description))


def publish(patch, name, weights):
    """Make `weights` the published file of a model, by its hash."""
    known = KNOWN[name]
    files = {known.files["weights"]: hashlib.sha256(weights.read_bytes()).hexdigest()}
    patch.setitem(KNOWN, name, replace(known, download=replace(known.download, files=files)))
