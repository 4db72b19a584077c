"""A graphics card through Vulkan: torch's results where it computes, and the processor's where it fails.

Mesa's software driver (package mesa-vulkan-drivers of Debian) stands for a card.
"""

import os
import sys
from types import SimpleNamespace

import numpy as np
import pytest
import torch
from diffusers import UNet2DConditionModel
from torch import nn

from image_core.autoencoder import LiteAutoencoder, LiteAutoencoderConfig
from image_core.device import choice
from image_core.device.silence import silence
from image_core.device.workers import WorkerLayout
from image_core.engines import tuned
from image_core.engines.choice import choose_engine, preferred_engine
from image_core.engines.tuned import Tuned, write_tuned
from image_core.errors import ModelNotFoundError
from image_core.generator import Generator
from image_core.models.choice import choose_model
from image_core.options import UpscaleOptions
from image_core.upscalers.one_step import OneStepUpscaler
from image_core.vulkan.gpus import KINDS, Gpu, find_gpu

SHAPE = LiteAutoencoderConfig(16, encoder_width=16, encoder_blocks=1, decoder_width=16, decoder_blocks=1)
UNET = {
    "down_block_types": ("DownBlock2D",) * 2, "up_block_types": ("UpBlock2D",) * 2,
     "in_channels": 16, "out_channels": 16, "block_out_channels": (16, 32),
    "layers_per_block": 1, "norm_num_groups": 8, "cross_attention_dim": 12, "attention_head_dim": 4,
}  # fmt: skip


def engine_for(engine, device, precision, covered, fast=False, **facts):
    """Return what computes a model, as `choose_model` finds it."""
    preferred = preferred_engine(engine, device, covered, fast)
    return choose_engine(engine, preferred, device, precision, covered, **facts)


def made():
    torch.manual_seed(0)
    generator = Generator(LiteAutoencoder(SHAPE), UNet2DConditionModel(**UNET), 0.6, 280).eval().requires_grad_(False)
    for parameter in generator.parameters():  # nothing zero, so that every layer matters
        nn.init.normal_(parameter, std=0.1)
    return generator


@pytest.fixture(scope="module")
def on_card():
    """Return the model on a card, which says nothing."""
    module = pytest.importorskip("image_core.engines.ncnn", reason="the extra vulkan is not installed")
    if find_gpu() is None:
        pytest.skip("no driver for Vulkan")
    return module.NcnnEngine(SimpleNamespace(report=pytest.fail), lambda: 1).move_to_gpu(made(), find_gpu())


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


@pytest.fixture
def part():
    """Return what makes a part of a model of a function that stands for a card, and what was said."""
    engine = pytest.importorskip("image_core.vulkan.runtime", reason="the extra vulkan is not installed")
    said = []
    trust = engine.GpuStatus(Gpu(0, "card", KINDS[0]), said.append)
    return lambda on_gpu: engine.WithFallback(on_gpu, torch.square, trust, 8), said, engine.GpuError


def test_a_card_that_computes_wrong_is_left_after_the_first_result(part):
    made, said, _ = part
    calls, image = [], torch.rand(1, 3, 8, 8)
    wrong = made(lambda x: calls.append(x) or x * x + 0.01)
    assert torch.equal(wrong(image), image * image) and torch.equal(wrong(image), image * image)
    assert len(calls) == 1 and len(said) == 1 and "wrong results" in said[0]
    assert torch.equal(made(pytest.fail)(image), image * image)  # so do the other parts


def test_a_card_that_is_lost_costs_no_image(part):
    made, said, error = part
    answers, image = [torch.square, torch.square, None], torch.rand(1, 3, 8, 8)

    def dying(x):
        if (answer := answers.pop(0)) is None:
            raise error("it stopped computing")
        return answer(x)

    lost = made(dying)
    assert all(torch.equal(lost(image), image * image) for _ in range(4))
    assert len(said) == 1 and "card: it stopped" in said[0]


def test_a_full_card_gets_less_at_once_until_nothing_fits(part):
    made, said, _ = part

    def full(_):
        raise MemoryError

    for large in (torch.ones(1, 3, 32, 40), torch.ones(2, 3, 8, 8)):
        with pytest.raises(MemoryError):
            made(full)(large)
    assert said == []
    assert made(full)(torch.ones(1, 3, 32, 32)).all() and "memory is full" in said[0]


def test_auto_takes_a_card_of_its_own_where_torch_has_no_device(monkeypatch, tmp_path):
    monkeypatch.setattr(tuned, "tuned_file", lambda fast: tmp_path / f"{fast}.json")
    monkeypatch.setattr(choice, "may_have_gpu", lambda: False)
    monkeypatch.setattr(choice, "processor_features", set)
    for kind, engine in zip(KINDS, ("vulkan", "kernel", "kernel", "kernel"), strict=True):
        monkeypatch.setattr("image_core.engines.choice.find_gpu", lambda kind=kind: Gpu(0, "card", kind))
        assert choose_model("lite").engine == engine_for("auto", "cpu", "fp32", True) == engine
        assert choose_model("lite", "cpu", "fp32").engine == "kernel"  # as the user says
        assert engine_for("vulkan", "cpu", "fp32", True) == "vulkan"
    monkeypatch.setattr("image_core.engines.choice.find_gpu", lambda: Gpu(0, "card", KINDS[0]))
    monkeypatch.setattr(choice, "processor_features", lambda: {"avx512_bf16"})
    chosen = choose_model("lite")
    assert (chosen.engine, chosen.precision) == ("vulkan", "fp32")
    assert engine_for("auto", "cuda:0", "fp16", True) == engine_for("auto", "cpu", "bf16", True) == "torch"
    write_tuned(Tuned("kernel", 1))
    assert choose_model("lite").engine == "kernel"
    write_tuned(Tuned("vulkan", 1))
    assert choose_model("lite").engine == "vulkan" != choose_model("lite", "cpu").engine
    for device, precision, reason in (("cuda:0", "fp16", "GPUs that torch does not"), ("cpu", "bf16", "in fp32")):
        with pytest.raises(ModelNotFoundError, match=reason):
            engine_for("vulkan", device, precision, True)
    monkeypatch.setattr("image_core.engines.choice.find_gpu", lambda: None)
    assert choose_model("lite").engine == "kernel"  # the card that was measured is gone
    with pytest.raises(ModelNotFoundError, match=r"no Vulkan driver|not installed"):
        engine_for("vulkan", "cpu", "fp32", True)
