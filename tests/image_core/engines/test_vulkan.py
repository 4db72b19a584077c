"""Vulkan computes the CPU's results.

Mesa's software driver (package mesa-vulkan-drivers of Debian) stands for a card.
"""

import os
import sys
from collections import Counter

import numpy as np
import pytest
import torch
from diffusers import UNet2DConditionModel
from torch import nn

from image_core.autoencoder import LiteAutoencoder, LiteAutoencoderConfig
from image_core.device.silence import silence
from image_core.device.workers import WorkerLayout
from image_core.engines.interface import LoadSpec
from image_core.engines.vulkan.feedforward import write_feedforward
from image_core.engines.vulkan.gpus import find_gpu
from image_core.generator import Generator
from image_core.kernel.feedforward import Conv, candidates
from image_core.kernel.usable import shared_binding
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.one_step import OneStepUpscaler
from osediff_video import load_upscaler
from tests.support.tiny_compact import pan

SHAPE = LiteAutoencoderConfig(16, encoder_width=16, encoder_blocks=1, decoder_width=16, decoder_blocks=1)
UNET = {
    "down_block_types": ("DownBlock2D",) * 2, "up_block_types": ("UpBlock2D",) * 2,
     "in_channels": 16, "out_channels": 16, "block_out_channels": (16, 32),
    "layers_per_block": 1, "norm_num_groups": 8, "cross_attention_dim": 12, "attention_head_dim": 4,
}  # fmt: skip


def made():
    torch.manual_seed(0)
    generator = Generator(LiteAutoencoder(SHAPE), UNet2DConditionModel(**UNET), 0.6, 280).eval().requires_grad_(False)
    for parameter in generator.parameters():  # nothing zero, so that every layer matters
        nn.init.normal_(parameter, std=0.1)
    return generator


@pytest.fixture(scope="module")
def driver():
    ncnn = pytest.importorskip("ncnn", reason="the extra vulkan is not installed")
    if find_gpu() is None:
        pytest.skip("no driver for Vulkan")
    return ncnn


@pytest.fixture(scope="module")
def on_card(driver):  # noqa: ARG001
    """Return the model on a card, which says nothing."""
    from image_core.engines.ncnn import NcnnEngine
    from image_core.engines.vulkan.modules import move_modules

    spec = LoadSpec(None, UpscaleOptions(), "cpu", "float32", "float32", "vulkan", report=pytest.fail)
    engine = NcnnEngine(spec, lambda: 1)
    return move_modules(made(), engine.load_graph)


@pytest.mark.slow  # the driver in software compiles for half a minute
@pytest.mark.parametrize("size", [(64, 64), (72, 104)])  # the second is odd on the lower level
def test_each_part_equals_torchs(on_card, size):
    plain, image, text = made(), torch.rand(2, 3, *size) * 2 - 1, torch.randn(2, 5, 12)
    with torch.inference_mode():
        latent = plain.encode(image)
        torch.testing.assert_close(on_card.encode(image), latent, atol=2e-5, rtol=2e-5)
        clean = plain.denoise(latent, text)
        torch.testing.assert_close(on_card.denoise(latent, text), clean, atol=2e-5, rtol=2e-5)
        torch.testing.assert_close(on_card.decode(clean, image), plain.decode(clean, image), atol=2e-5, rtol=2e-5)


@pytest.mark.slow
def test_images_are_within_a_level_of_torchs_by_workers_and_tiles(on_card):
    images, results = list(np.random.default_rng(0).integers(0, 256, (3, 40, 48, 3), np.uint8)), []
    for generator in (made(), on_card):
        upscaler = OneStepUpscaler(generator, torch.ones(1, 5, 12), UpscaleOptions(tile_px=128), bytes_per_pixel=600)
        with upscaler.workers.running(WorkerLayout(2, 1)):
            results.append(upscaler(images))
    for one, other in zip(*results, strict=True):
        assert np.abs(one.astype(int) - other).max() <= 1 and one.std() > 20


def test_what_a_library_in_c_says_is_kept_from_the_terminal_if_there_is_one(capfd, monkeypatch):
    with silence():
        os.write(2, b"queueC=0[1]")
    os.write(2, b"heard")
    monkeypatch.setattr(sys, "stderr", None)
    with silence():
        os.write(2, b" again")
    assert capfd.readouterr().err == "heard again"


@pytest.mark.integration
@pytest.mark.slow
def test_one_graph_serves_all_controls_with_one_upload_and_one_download(driver, monkeypatch):
    calls = Counter()
    for owner, name in ((driver.Net, "load_model"), (driver.Extractor, "input"), (driver.Extractor, "extract")):
        count_calls(monkeypatch, owner, name, calls)
    notes = []
    on_gpu = load_upscaler("lite-x2", engine="vulkan", report=notes.append)
    on_cpu = load_upscaler("lite-x2", device="cpu")
    for amount in (0.1, 0.5, 0.9):
        options = UpscaleOptions(2, denoise=amount, deblur=1 - amount, dehalo=0, deblock=0.2)
        assert measure_rms(on_gpu.with_options(options), on_cpu.with_options(options)) < 0.5
    assert calls == {"load_model": 1, "input": 3, "extract": 3}
    assert not any("CPU" in note for note in notes)


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("tile_px", [None, 128])
@pytest.mark.usefixtures("driver")
def test_lite_matches_the_cpu_whole_and_in_strips(tile_px):
    notes = []
    on_gpu = load_upscaler("lite", UpscaleOptions(tile_px=tile_px), engine="vulkan", report=notes.append)
    assert measure_rms(on_gpu, load_upscaler("lite", device="cpu")) < 0.3
    assert on_gpu.is_on_gpu and not on_gpu.uses_torch
    assert not any("CPU" in note for note in notes)


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("architecture", ["Compact", "SPAN", "normalized SPAN"])
@pytest.mark.usefixtures("driver")
def test_community_architectures_match_the_kernel(architecture):
    from image_core.engines.vulkan.runtime import Graph

    rng = np.random.default_rng(0)

    def draw(outputs, inputs, side=3):
        weight = rng.normal(0, 1 / side / inputs**0.5, (outputs, inputs, side, side))
        slopes = rng.random(outputs, np.float32) if architecture == "Compact" and outputs == 16 else None
        return Conv(np.float32(weight), rng.random(outputs, np.float32) / 2, slopes)

    if architecture == "Compact":
        convs = [draw(16, 3), draw(16, 16), draw(27, 16)]
    else:
        convs = [draw(16, 3), *(draw(16, 16) for _ in range(19)), draw(16, 64, 1), draw(12, 16)]
    network = candidates(shared_binding(), convs)[architecture.startswith("normalized")]
    image = rng.random((13, 19, 3), np.float32) * 2 - 1
    result = Graph(write_feedforward(network, convs), find_gpu(), half=False).run([image.transpose(2, 0, 1)])
    np.testing.assert_allclose(result.clip(-1, 1).transpose(1, 2, 0), network(image), atol=4e-3)


def count_calls(monkeypatch, owner, name, calls):
    method = getattr(owner, name)

    def counted(*arguments):
        calls[name] += 1
        return method(*arguments)

    monkeypatch.setattr(owner, name, counted)


def measure_rms(one, other):
    images = pan(1, 44, 37)
    return np.sqrt(np.square(one(images)[0].astype(float) - other(images)[0]).mean())
