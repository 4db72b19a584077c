"""One command gives a model a light UNet; without its pool it says what is missing."""

import json
import shutil
from pathlib import Path

import numpy as np
import pytest

from image_core.bundle import LIGHT_UNET, read_bundle, write_config
from image_core.models.catalogue import find_model
from osediff_video import load_upscaler
from tests.support.train_recipes import write_images
from train.data.pool import HIGHS, LOWS, MOMENTS, pool_folder
from train.settings.read import load_recipe
from train.small_networks import light_unet

RECIPE = "train/recipes/lite-fused.toml"


def test_a_model_learns_from_its_own_unet_by_one_command(tmp_path, monkeypatch, capsys):
    folder = tmp_path / "model"
    shutil.copytree(find_model("lite").path, folder, ignore=shutil.ignore_patterns(f"{LIGHT_UNET}*"))
    bundle = read_bundle(folder)
    write_config(folder, bundle.config)
    assert not read_bundle(folder).has_light_unet
    write_images(tmp_path / "images", 3, 264)
    settings = [
        f"data.folder={tmp_path / 'images'}",
        f"data.pool.folder={tmp_path}",
        "data.pool.shards=1",
        "data.holdout=1",
    ]
    settings += ["data.pool.moments=1"]
    words = [str(folder), RECIPE, *(word for setting in settings for word in ("--set", setting)), "--views", "1"]
    with pytest.raises(SystemExit, match=r"highs\.npy: cannot be read .* make the pool first"):
        light_unet.main(words)

    pool = pool_folder(load_recipe(Path(RECIPE), tuple(settings)).data)
    pool.mkdir(parents=True)
    draw = np.random.default_rng(0)
    np.save(pool / HIGHS, draw.integers(0, 256, (1, 512, 512, 3), np.uint8))
    np.save(pool / LOWS.format(0), draw.integers(0, 256, (2, 128, 128, 3), np.uint8))
    np.save(pool / MOMENTS.format(0), draw.integers(0, 256, (2, 2, 384, 384, 3), np.uint8))
    monkeypatch.setattr(light_unet, "BATCH", 2)
    monkeypatch.setattr(light_unet, "CHECKED", 1)
    light_unet.main([*words, "--steps", "3"])
    assert json.loads(capsys.readouterr().out)["step"] == 3
    assert read_bundle(folder).has_light_unet
    assert load_upscaler(folder, device="cpu").spec.bundle.has_light_unet
