"""The path of sd21 with the real VAE, which is downloaded. The UNet is tiny; benchmarks/sd21.py measures at size."""

import os
import subprocess
import sys
from dataclasses import replace
from pathlib import Path

import cv2
import numpy as np
import pytest
import torch
from PIL import Image

from image_core.bundle import read_bundle
from image_core.device.memory import Workload
from image_core.device.strips import Strips
from image_core.engines.stable_diffusion import split_into_strips
from image_core.generator import KLAutoencoder
from image_core.images import to_images, to_tensor
from image_core.kernel.replace_layers import count_kernel_bytes
from image_core.kernel.usable import kernel
from image_core.models.importers.base import load_vae
from image_core.models.load_generator import read_lora
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.interface import Batch, Request
from image_core.upscalers.load import load_bundle
from osediff_video.flow.matching import Match
from osediff_video.options.encoding import Encoding
from osediff_video.options.video import VideoOptions
from tests.image_core.device.test_attention import use_chunks
from tests.support import real_vae
from tests.support.jobs import upscale_video
from tests.support.media_files import read
from tests.support.pans import lossless_video
from tests.support.real_vae import SumsInFloat32, flicker_and_sharpness, tone_error
from train.data.material import held_out
from train.export import export_run
from train.loop import run
from train.runs import plan_runs
from train.stage import build_stage, load_perceptual

pytestmark = pytest.mark.slow

ROOT = Path(__file__).parents[3]
BUILDING = np.array(Image.open(ROOT / "tests/guards/building.png").convert("RGB"))
DOWNLOAD = "from tests.support.real_vae import download_vae; print(*download_vae(), sep='\\n')"


@pytest.fixture(scope="module")
def base(tmp_path_factory):
    """Downloads in another process: this one is kept offline, and takes a library's warnings for errors."""
    online = {name: value for name, value in os.environ.items() if name != "HF_HUB_OFFLINE"}
    try:
        done = subprocess.run(
            [sys.executable, "-c", DOWNLOAD], cwd=ROOT, env=online, capture_output=True, text=True, timeout=180
        )
    except subprocess.TimeoutExpired:
        pytest.skip(f"{real_vae.REPOSITORY} did not download in three minutes")
    if done.returncode:
        pytest.skip(f"{real_vae.REPOSITORY} could not be downloaded: {done.stderr.strip().splitlines()[-1:]}")
    files = [Path(line) for line in done.stdout.splitlines()[-len(real_vae.FILES) :]]
    return real_vae.write_real_base(tmp_path_factory.mktemp("real") / "base", files)


@pytest.fixture(scope="module")
def bundle(base):
    return real_vae.write_round_trip(base, base.with_name("round-trip"))


def loaded(bundle, dtype="float32", **options):
    engine = "kernel" if dtype == "float32" and kernel() else "torch"
    return load_bundle(
        bundle, UpscaleOptions(1, tile_overlap_px=32, **options), device="cpu", dtype=dtype, engine=engine
    )


@pytest.fixture(scope="module")
def model(bundle):
    return loaded(bundle)


@pytest.fixture(scope="module")
def shifting(bundle):
    model = loaded(bundle)
    real_vae.shift_tones(model)
    return model


def photograph(kind, height, width):
    image = cv2.resize(BUILDING, (width, height), interpolation=cv2.INTER_AREA)
    if kind == "sky":
        image[:, width // 3 :] = np.linspace((110, 150, 210), (170, 195, 225), height)[:, None]
    elif kind == "black bars":
        image[: height // 4] = image[-height // 4 :] = 0
    elif kind == "night":
        image = (255 * (image / 255) ** 3 / 4).astype(np.uint8)
    return image


def computed(model, image, workload):
    return model.forward(Batch([Request(image)], image.shape[:2], workload))[0].array()


def test_a_whole_image_is_that_of_diffusers(base, model):
    image, plain = photograph("plain", 64, 96), model.with_options(replace(model.options, color_fix="none"))
    with torch.no_grad():
        expected = to_images(load_vae(base)(to_tensor([image])).sample.clamp(-1, 1), np.uint8)[0]
    difference = np.abs(plain([image])[0].astype(int) - expected)
    assert difference.max() <= 1 and difference.mean() < 0.01


@pytest.mark.parametrize(("kind", "size"), [("sky", (129, 128)), ("black bars", (192, 64)), ("night", (64, 200))])
def test_a_tile_size_changes_no_tone_even_where_the_unet_shifts_it(shifting, kind, size):
    image = photograph(kind, *size)
    whole, parts = shifting([image])[0], shifting.with_options(replace(shifting.options, tile_px=128))([image])[0]
    assert tone_error(parts, whole)[1] < 0.1 and np.abs(parts.astype(int) - whole).max() <= 1


@torch.no_grad()
def test_attention_in_chunks_equals_the_whole(base, monkeypatch):
    autoencoder = KLAutoencoder(load_vae(base), 0.18215)
    image = to_tensor([photograph("sky", 136, 200)])
    latent = autoencoder.encode(image)
    decoded = autoencoder.decode(latent, image)
    calls = use_chunks(monkeypatch, 20_000)
    for way in (autoencoder, split_into_strips(autoencoder, Strips(16, torch.device("cpu")))):
        errors = (way.encode(image) - latent).abs().max(), (way.decode(latent, image) - decoded).abs().max()
        assert max(errors) < 1e-4
    assert len(calls) == 4


def test_tiles_of_nothing_but_sky_leave_no_step(shifting):
    image = photograph("sky", 64, 320)
    result = computed(shifting, image, Workload(1, 128, in_strips=False))
    error = cv2.GaussianBlur(result.astype(np.float32) - image, (0, 0), 8)[:, 160:]
    assert np.ptp(error, axis=1).max() < 1.5


@pytest.fixture(scope="module")
def pan_results(model, tmp_path_factory):
    """Flicker with sharpness, and the work of the convolutions, by temporal mode."""
    tmp_path = tmp_path_factory.mktemp("pan")
    step, (height, width) = (0.6, 0.3), (64, 96)
    shifts = (np.float32([[1, 0, -60 - step[0] * n], [0, 1, -100 - step[1] * n]]) for n in range(6))
    truths = [cv2.warpAffine(BUILDING, shift, (width, height), flags=cv2.INTER_LANCZOS4) for shift in shifts]
    motions = [Match(np.full((height, width, 2), step, np.float32), np.ones((height, width), np.float32))] * 6
    source, scores, work = lossless_video(tmp_path / "in.mkv", truths), {}, {"pixel": 0, "latent": 0}

    def count(_, inputs, result):
        work[temporal] += result.numel() * inputs[0].shape[1]

    layers = [layer for name, layer in model.generator.named_modules() if name.endswith(("conv", "conv1", "conv2"))]
    hooks = [layer.register_forward_hook(count) for layer in layers]
    for temporal in work:
        target = tmp_path / f"{temporal}.mkv"
        upscale_video(source, target, model, Encoding("ffv1"), VideoOptions(temporal=temporal))
        scores[temporal] = flicker_and_sharpness([frame.image for frame in read(target)], truths, motions)
    for hook in hooks:
        hook.remove()
    return scores, work


def test_the_latent_blend_flickers_less_than_the_filter_alone_and_is_as_sharp(pan_results):
    scores, work = pan_results
    assert scores["latent"][0] < scores["pixel"][0]
    assert scores["latent"][1] > scores["pixel"][1] - 0.01
    assert work["pixel"] <= work["latent"] <= 1.3 * work["pixel"]


@pytest.mark.xfail(strict=True, raises=AssertionError, reason="it leaves 93 % of the temporal filter's flicker")
def test_the_latent_blend_removes_a_tenth_of_the_flicker_that_the_filter_leaves(pan_results):
    scores, _ = pan_results
    assert scores["latent"][0] < 0.9 * scores["pixel"][0]


@pytest.mark.parametrize(("dtype", "most_rms"), [("float16", 0.6), ("bfloat16", 2.5)])
def test_half_precision_stays_near_float32(bundle, model, dtype, most_rms):
    image, half = photograph("black bars", 64, 64), loaded(bundle, dtype)
    for workload in (Workload(1, None), Workload(1, 64, in_strips=True)):
        with SumsInFloat32():
            result = computed(half, image, workload)  # raises on an overflow
        assert np.sqrt(np.square(result.astype(float) - model([image])[0]).mean()) < most_rms


def test_the_kernel_keeps_under_a_gigabyte_of_weights(base):
    assert count_kernel_bytes(load_vae(base)) < 1e9


def test_the_recipe_lowers_its_loss_and_the_export_is_the_trained_model(base, tmp_path):
    """Small steps on copies of one symmetric image must descend. Unseen images take minutes: see the benchmark."""
    (tmp_path / "photos").mkdir()
    half = photograph("plain", 64, 32)
    for number in range(3):
        Image.fromarray(np.hstack([half, half[:, ::-1]])).save(tmp_path / "photos" / f"{number}.png")
    settings = [
        f"sd21.base={base.as_posix()!r}", "data.lists=[]", f"data.folder={(tmp_path / 'photos').as_posix()!r}",
        "data.holdout=1", "data.crop_px=64", "data.workers=0", "data.mixture={clean=1.0}", "loss.lpips_network=st-alex",
        "loop.steps=3", "loop.batch=1", "loop.learning_rate=1e-5", "loop.precision=float32", "loop.device=cpu",
    ]  # fmt: skip
    recipe = plan_runs([Path("sd21")], settings, tmp_path / "run")[0].recipe
    low, high = (image[None] for image in held_out(recipe.data)[0])
    run(recipe, tmp_path / "run", lambda _: None)
    resumed = replace(recipe, start=replace(recipe.start, generator=str(tmp_path / "run")))
    with torch.no_grad():
        before, after = (build_stage(one, torch.device("cpu")).image(low) for one in (recipe, resumed))
    lpips = load_perceptual(recipe.loss)
    start, end = (float((one - high).square().mean() + 2 * lpips(one, high)) for one in (before, after))
    trained = read_bundle(export_run(tmp_path / "run", recipe, tmp_path / "trained"))
    exported = to_tensor(loaded(trained, color_fix="none")(to_images(low, np.uint8)))
    adapters = read_lora(trained.file("lora.vae.safetensors")).pairs
    assert end < 0.99 * start
    assert all(name.startswith(("encoder.", "quant_conv")) and up.abs().max() > 0 for name, (_, up) in adapters.items())
    assert (exported - after).abs().mean() < min(2 / 255, (before - after).abs().mean() / 2)
