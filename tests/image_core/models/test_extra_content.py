"""Published files load with whatever their authors' loaders ignore."""

import json
import shutil
from argparse import Namespace
from collections import defaultdict
from dataclasses import replace
from pathlib import Path, PurePosixPath

import numpy as np
import pytest
import torch
from safetensors.torch import load_file, save_file
from torchvision.models.optical_flow import raft_small

from image_core.errors import CheckpointError
from image_core.models.importers.base import build_empty_networks
from image_core.models.importers.osediff import import_official
from image_core.models.importers.osediff_layout import read_official, write_official
from image_core.models.importers.pisa_sr import read_families
from image_core.prompts.ram import read_ram
from image_core.prompts.text_encoder import TextEncoder
from image_core.storage.tensors import read_torch
from osediff_video.flow.raft import load_raft
from tests.support.published_files import write_pisa_sr
from tests.support.tiny_models import official_checkpoint

OBJECTS = {
    "args": Namespace(output=PurePosixPath("runs"), kind=int),
    "best": np.float64(0.5),
    "curve": np.arange(3),
    "log": defaultdict(list, loss=[1.0]),
}
EXTRA = torch.full((2,), float("nan"))


def create_file(path):
    Path(path).touch()


class CreatesFile:
    def __init__(self, path):
        self.path = path

    def __reduce__(self):
        return create_file, (str(self.path),)


@pytest.mark.parametrize("as_zip", [True, False])
def test_pickled_objects_become_inert_placeholders(tmp_path, as_zip):
    content = {"weight": torch.ones(2), "hook": CreatesFile(tmp_path / "ran"), **OBJECTS}
    torch.save(content, tmp_path / "a.pth", _use_new_zipfile_serialization=as_zip)
    allowed = set(torch.serialization.get_safe_globals())
    result = read_torch(tmp_path / "a.pth")
    assert result["weight"].tolist() == [1, 1] and not vars(result["args"])
    assert not (tmp_path / "ran").exists()
    assert set(torch.serialization.get_safe_globals()) == allowed


def test_extras_in_osediff_and_its_base_change_nothing(tiny_base, tiny_bundle, tmp_path):
    base = shutil.copytree(tiny_base, tmp_path / "base")
    for file in base.glob("*/*.safetensors"):
        save_file(load_file(file) | {"extra.weight": EXTRA}, file)
    for file in base.glob("*/config.json"):
        file.write_text(json.dumps(json.loads(file.read_text()) | {"trained_by": "someone"}))
    content = official_checkpoint(tiny_base) | OBJECTS
    content["state_dict_unet"] |= {"conv_out.weight": EXTRA, "conv_in.lora_A.critic.weight": EXTRA}
    content["state_dict_vae"]["decoder.conv_in.lora_A.default_encoder.weight"] = torch.ones(2)
    torch.save(content, tmp_path / "osediff.pkl")
    bundle = import_official(base, tmp_path / "osediff.pkl", tmp_path / "out", merge=False)
    assert bundle.config.files == tiny_bundle.config.files
    with pytest.raises(CheckpointError, match=r"extra\.weight"):
        TextEncoder(base, holds=bundle.holds)  # as part of a bundle


@pytest.mark.slow
@pytest.mark.integration
def test_extras_in_ram_and_dape_change_nothing(tiny_ram, tmp_path):
    names = ("ram_swin_large_14m.pth", "DAPE.pth")
    folder = shutil.copytree(tiny_ram, tmp_path / "ram")
    for name in names:
        content = torch.load(folder / name, weights_only=True)
        content.get("model", content)["visual_encoder.head.weight"] = EXTRA
        torch.save(content | OBJECTS, folder / name)
    expected = read_ram(*(tiny_ram / name for name in names)).state_dict()
    torch.testing.assert_close(read_ram(*(folder / name for name in names)).state_dict(), expected, rtol=0, atol=0)


def test_extras_in_raft_change_nothing(tmp_path):
    state = dict(raft_small().state_dict())
    torch.save(state | {"extra": EXTRA} | OBJECTS, tmp_path / "raft.pth")
    torch.testing.assert_close(load_raft(tmp_path / "raft.pth").network.state_dict(), state, rtol=0, atol=0)


def test_each_set_of_adapters_has_its_own_rank(tiny_base, tmp_path):
    unet, vae = build_empty_networks(tiny_base)
    torch.save(official_checkpoint(tiny_base, rank_unet=16, rank_vae=2), tmp_path / "a.pkl")
    weights = read_official(tmp_path / "a.pkl", unet, vae)
    assert (weights.unet.scale, weights.vae.scale) == (0.5, 4)
    write_official(weights, tmp_path / "b.pkl", {})
    written = read_torch(tmp_path / "b.pkl")
    assert (written["rank_unet"], written["rank_vae"]) == (16, 2)
    with pytest.raises(ValueError, match="scale"):
        write_official(replace(weights, vae=replace(weights.vae, scale=2)), tmp_path / "c.pkl", {})
    families = read_families(write_pisa_sr(tiny_base, tmp_path / "d.pkl", rank_sem=8), unet)
    assert (families["unet"].scale, families["detail"].scale) == (2, 1)
