"""On a real GPU: every model upscales a video, and training runs. Models that are a download get seeded weights."""

import json
from dataclasses import asdict

import numpy as np
import pytest
import torch
from diffusers import AutoencoderKL, UNet2DConditionModel
from safetensors.torch import save_file

from image_core.bundle import WITHOUT_DIFFUSION, BundleConfig, new_bundle, write_config
from image_core.kinds import DISTILLED, DUAL_LORA
from image_core.lora import RANK, LoraWeights
from image_core.models import catalogue
from image_core.models.download import community
from image_core.models.importers.adcsr import AdcSR, AdcSRConfig
from image_core.models.importers.seedvr2 import make_bundle
from image_core.models.importers.single_file import SD21_SETTINGS
from image_core.models.write_bundle import write_bundle
from image_core.networks.community.catalogue import MAIN, WEAK_DENOISE, entries
from image_core.networks.community.compact_network import Compact
from image_core.networks.seedvr2.transformer import TransformerConfig
from tests.cli.test_cli import run
from tests.image_core.device.test_gpu import card  # noqa: F401 - skips without one
from tests.support import community_models, seedvr2_files
from tests.support.media_files import read
from tests.support.pairs import write_pairs
from tests.support.tiny_compact import pan, write_clip
from train import loop

pytestmark = pytest.mark.gpu
DEVICE = "cuda"
FRAMES, HEIGHT, WIDTH = 9, 128, 224
"""At x4, a frame needs more than one tile of the UNet."""


def write_diffusion(path, **description):
    """Write Stable Diffusion 2.1 at its real shapes."""
    with torch.device(DEVICE):
        vae = AutoencoderKL(**SD21_SETTINGS["vae"]).half()
        unet = UNet2DConditionModel(**SD21_SETTINGS["unet"]).half()
    lora = {}
    if description.get("kind") == DUAL_LORA:
        layer = "mid_block.attentions.0.proj_in"
        width = unet.get_submodule(layer).in_features
        adapters = LoraWeights({layer: (torch.randn(RANK, width) / 100, torch.randn(width, RANK) / 100)})
        lora = {"unet": adapters, "detail": adapters}
    config = BundleConfig(path.name, "kl", 999, 0.00466, 0.18215, "adain", ("",), "", **description)
    text = torch.randn(1, 77, unet.config.cross_attention_dim)
    return write_bundle(path, config, autoencoder=vae, unet=unet, prompts=[text], lora=lora).path


def write_adcsr(path):
    config = AdcSRConfig()
    with new_bundle(path) as folder, torch.device(DEVICE):
        (folder / "model.json").write_text(json.dumps(asdict(config)))
        save_file(AdcSR(config).half().state_dict(), folder / "model.safetensors")
        described = BundleConfig(path.name, "none", kind=DISTILLED, color_fix="adain", licence="", **WITHOUT_DIFFUSION)
        write_config(folder, described)
    return path


def write_seedvr2(path):
    """Write the real widths, but two blocks in place of 32, which would be 7 GB."""
    layout = seedvr2_files.list_layout(TransformerConfig(blocks=2, separate_blocks=1), (128, 256, 512, 512))
    return make_bundle(**seedvr2_files.write_files(path.parent, layout, torch.float16), out=path).path


def install_best(path):
    weights = community_models.write_model(path.with_suffix(".safetensors"), Compact(64, 33, 4))
    entry = entries()["realesr-general"]
    community.write_bundle(entry, {MAIN: weights, WEAK_DENOISE: weights}, catalogue.models_folder() / entry.name)
    return "best"


MODELS = {
    "seedvr2": write_seedvr2,
    "sd21": write_diffusion,
    "pisa-sr": lambda path: write_diffusion(path, kind=DUAL_LORA, prediction="residual"),
    "adcsr": write_adcsr,
    "standard": lambda _: "standard",
    "fast": lambda _: "fast",
    "best": install_best,
    "community": lambda path: community_models.write_model(path.with_suffix(".pth"), community_models.span(4, 48)),
}


@pytest.fixture(autouse=True)
def own_models(tmp_path, monkeypatch):
    (tmp_path / "models").mkdir()
    monkeypatch.setattr(catalogue, "models_folder", lambda: tmp_path / "models")


@pytest.mark.parametrize("name", MODELS)
def test_a_model_upscales_a_video(name, tmp_path):
    torch.manual_seed(0)
    model = MODELS[name](tmp_path / name)
    source = write_clip(tmp_path / "in.mkv", pan(FRAMES, HEIGHT, WIDTH))
    torch.cuda.reset_peak_memory_stats()
    before = torch.cuda.memory_allocated()
    run("upscale", source, "-o", tmp_path / "out.mkv", "--model", model, "--scale", 4, "--device", DEVICE)
    images = np.stack([frame.image for frame in read(tmp_path / "out.mkv")])
    assert images.shape == (FRAMES, 4 * HEIGHT, 4 * WIDTH, 3)
    assert images.std((1, 2)).min() > 0
    assert torch.cuda.max_memory_allocated() > before


@pytest.fixture
def training_devices(monkeypatch):
    """The types of the devices that held the weights in each step."""
    devices = set()
    take_turns = loop.take_turns

    def note(accelerator, stage, *more):
        devices.update(weight.device.type for module in stage.modules.values() for weight in module.parameters())
        take_turns(accelerator, stage, *more)

    monkeypatch.setattr(loop, "take_turns", note)
    return devices


@pytest.mark.parametrize("model", ["lite-x2", "lite"])
def test_finetune_runs(model, tmp_path, monkeypatch, training_devices):
    monkeypatch.setattr("train.finetune.api.FineTuning.fit_steps", lambda *_: 4)
    high, low = write_pairs(tmp_path)
    pairs = ("--low", low) if model == "lite-x2" else ()
    run("finetune", high, *pairs, "--model", model, "-o", tmp_path / "mine", "--device", DEVICE)
    assert (tmp_path / "mine" / "bundle.json").is_file()
    assert training_devices == {DEVICE}


def test_a_short_demo_runs(tmp_path, monkeypatch, training_devices):
    for name, value in {"drawings.COUNT": 8, "video.TAGS": ("dots",), "video.FRAMES": 4}.items():
        monkeypatch.setattr(f"train.demo.{name}", value)
    changes = ("loop.steps=4", "loop.warmup_steps=0", "loop.log_every=1", "data.holdout=2", f"loop.device={DEVICE}")
    run("train", "demo", "-o", tmp_path / "demo", *(f"--set={one}" for one in changes))
    assert (tmp_path / "demo" / "index.html").is_file()
    assert training_devices == {DEVICE}
