"""A copy of the `lite` of 0.3.0 or 0.4.0 has a light UNet, which runs in place of its own."""

import dataclasses
import json
import shutil

import numpy as np
import pytest
import torch

from image_core.bundle import LIGHT_UNET, read_bundle, write_config
from image_core.errors import CheckpointError
from image_core.models.catalogue import find_model
from image_core.models.identity import weights_digest
from image_core.models.load_generator import load_generator
from image_core.models.mixing import mix_models
from image_core.unets.light import LightUNet, mean_and_deviation
from osediff_video import load_upscaler
from osediff_video.migrations.weights import RELEASED, former_digest
from tests.support.tiny_lite import write_plain


@pytest.fixture(scope="module")
def bundle(tmp_path_factory):
    return write_plain(tmp_path_factory.mktemp("light") / "mine", light_unet=True)


def test_blocks_are_known_by_mean_and_deviation():
    latent = torch.randn(2, 3, 9, 14)  # of neither side whole blocks
    found = torch.cat(mean_and_deviation(latent), dim=1)
    assert found.shape == (2, 6, 3, 4)
    block = latent[1, 2, 4:8, 8:12]
    assert torch.allclose(found[1, 2, 1, 2], block.mean(), atol=1e-6)
    assert torch.allclose(found[1, 5, 1, 2], block.std(correction=0), atol=1e-5)
    assert torch.allclose(found[0, 0, 2, 3], latent[0, 0, 8:, 12:].mean(), atol=1e-6)  # of what there is
    mean, deviation = mean_and_deviation(torch.full((1, 1, 8, 8), 3.0))
    assert mean[0, 0, 0, 0] == 3 and deviation.max() < 2e-3


def test_it_takes_the_place_of_the_unet(bundle):
    own, light = (load_generator(bundle, light=light) for light in (False, True))
    assert isinstance(light.unet, LightUNet) and not isinstance(own.unet, LightUNet)
    latent = torch.randn(1, own.unet.config.in_channels, 45, 63)  # of whole blocks in no direction
    with torch.inference_mode():
        assert light.predict_noise(latent, torch.zeros(1, 1, 1)).shape == latent.shape


@pytest.mark.parametrize(
    ("module", "settings"),
    [
        ("torch", {"engine": "kernel"}),
        ("torch", {"engine": "torch", "precision": "bf16"}),
        ("ncnn", {"engine": "vulkan"}),
    ],
    ids=str,
)
@pytest.mark.slow
def test_every_engine_gives_torchs_image_with_it(bundle, module, settings):
    package = pytest.importorskip(module)
    if module == "ncnn" and not package.get_gpu_count():
        pytest.skip("no driver for Vulkan")
    low = np.random.default_rng(0).integers(0, 256, (9, 13, 3), np.uint8)
    low = np.kron(low, np.ones((5, 5, 1), np.uint8))
    exact, other = (load_upscaler(bundle.path, device="cpu", **one) for one in ({"engine": "torch"}, settings))
    difference = np.abs(exact([low])[0].astype(int) - other([low])[0])
    assert difference.max() <= (1 if "precision" not in settings else 12) and difference.mean() < 1
    assert isinstance(other.generator.unet, LightUNet)


def test_a_mixture_has_the_unets_of_both_and_no_light_one(bundle, tmp_path):
    mixed = mix_models(bundle, find_model("lite-faithful"), 0.5, tmp_path / "mixed")
    assert bundle.has_light_unet and not mixed.has_light_unet
    load_upscaler(mixed.path, device="cpu")


def test_it_counts_among_the_weights_but_not_for_releases_that_had_none(bundle, monkeypatch):
    files = {name: digest for name, digest in bundle.config.files.items() if not name.startswith(LIGHT_UNET)}
    without = dataclasses.replace(bundle, config=dataclasses.replace(bundle.config, files=files))
    assert weights_digest(without) != weights_digest(bundle)
    monkeypatch.setitem(RELEASED, weights_digest(without), "b0def1c5aba1222d")
    assert former_digest(without) == former_digest(bundle) == "b0def1c5aba1222d"


@pytest.mark.parametrize(
    ("change", "message"),
    [
        ({"down_block_types": ["CrossAttnDownBlock2D"] * 3}, "do not fit together"),
        ({"in_channels": 16}, "do not fit together"),
        ({"layers_per_block": 16}, "missing tensor"),
    ],
)
def test_settings_that_do_not_fit_are_named(bundle, tmp_path, change, message):
    folder = tmp_path / "model"
    shutil.copytree(bundle.path, folder)
    path = folder / f"{LIGHT_UNET}.json"
    path.write_text(json.dumps(json.loads(path.read_text()) | change))
    write_config(folder, read_bundle(folder).config)
    with pytest.raises(CheckpointError, match=message):
        load_upscaler(folder, device="cpu")
