"""Stable Diffusion in less memory: strips give the result of the whole image, and tiles show no step in tone."""

from dataclasses import replace

import cv2
import numpy as np
import pytest
import torch

from benchmarks.sd21 import Peak
from benchmarks.tiny_decoder import random_vae
from image_core.device import memory, strip_planner
from image_core.device.attention import bound_attention
from image_core.device.memory import Workload
from image_core.device.strip_planner import StripPlanner
from image_core.device.strip_store import Store
from image_core.device.strips import FeatureMap, Strips
from image_core.device.tiling import run_tiled
from image_core.engines.stable_diffusion import split_into_strips
from image_core.generator import KLAutoencoder
from image_core.options.upscale import AsPublished, Draws, UpscaleOptions
from image_core.upscalers.as_published import upscale_as_published
from image_core.upscalers.interface import Request
from image_core.upscalers.load import load_bundle
from image_core.upscalers.load_one_step import BYTES_PER_PIXEL
from image_core.upscalers.uncertainty import measure_spread
from tests.image_core.models.test_tiny_decoder import write_tiny
from tests.support.tiny_lite import sample_images

pytestmark = pytest.mark.integration

CPU, FULL_HD, UHD = torch.device("cpu"), (1080, 1920), (2160, 3840)
TILES = {"tile_px": 128, "tile_overlap_px": 32}


def loaded(bundle, **options):
    return load_bundle(bundle, UpscaleOptions(scale=1, **options), device=CPU, dtype=torch.float32)


def apart(first, second):
    return np.abs(first.astype(int) - second).max()


@pytest.mark.ci_cases("{'tiny_decoder': True}-size1")
@pytest.mark.parametrize("size", [(129, 128), (128, 129), (200, 72), (40, 203)])
@pytest.mark.parametrize("options", [{}, {"guidance": 2.0, "adaptive": True}, {"tiny_decoder": True}], ids=str)
def test_strips_give_the_result_of_the_whole_image(tiny_bundle, tmp_path, size, options):
    if "tiny_decoder" in options:
        options = {"tiny_decoder": str(write_tiny(tmp_path / "tiny"))}
    images = sample_images(2, *size)
    images[1][: size[0] // 2] = 0
    whole, parts = loaded(tiny_bundle, **options), loaded(tiny_bundle, batch=2, **TILES, **options)
    assert parts.scheduler.workload_for(*size).in_strips
    assert apart(np.stack(whole(images)), np.stack(parts(images))) <= 1


@pytest.mark.slow
def test_uncertainty_in_strips_is_that_of_the_whole_image(tiny_bundle):
    [image] = sample_images(1, 136, 72)
    whole, parts = (
        measure_spread(loaded(tiny_bundle, **tiles), Request(image), Draws(2)).levels for tiles in ({}, TILES)
    )
    assert whole.max() > 0.5 and np.abs(whole - parts).max() < 0.05


@pytest.mark.slow
def test_as_published_short_of_memory_is_as_with_enough(tagging_bundle):
    [image], wish, model = sample_images(1, 136, 72), AsPublished(process_px=64), loaded(tagging_bundle)
    whole = upscale_as_published(model, image, wish)
    model.planner.fix((136, 72), Workload(1, 128))
    assert apart(whole, upscale_as_published(model, image, wish)) <= 2  # it rounds down twice


def test_half_precision_normalizes_large_values_without_overflow():
    values, norm = torch.randn(2, 8, 40, 16) * 3000 + 500, torch.nn.GroupNorm(2, 8).requires_grad_(False)
    features = FeatureMap.of([values.half()], Strips(16, CPU))
    result = torch.cat(list(features.through(features.normalization(norm))), 2)
    assert result.dtype == torch.float16 and torch.allclose(result.float(), norm(values), atol=0.01)


def shift_each_call(model):
    """Let the UNet shift the tone of each call in another way, as the real one would for each tile."""
    denoise, calls = model.generator.denoise, []
    model.generator.denoise = lambda *inputs: calls.append(0) or denoise(*inputs) * 0 + len(calls) % 2
    model.generator.decode = lambda latent, image: image + 0.08 * latent.mean()
    return calls


@pytest.mark.slow
def test_tiles_keep_the_tones_of_the_input_whatever_the_model_does_to_each(tiny_bundle):
    model, sky = loaded(tiny_bundle, color_fix="none", tile_overlap_px=32), np.full((136, 300, 3), 150, np.uint8)
    sky[:, :128] = 0
    calls = shift_each_call(model)
    model.planner.fix(sky.shape[:2], Workload(1, 128, in_strips=False))
    error = cv2.GaussianBlur(model([sky])[0].astype(np.float32) - sky, (0, 0), 8)
    assert len(calls) == 6 and np.abs(error).max() < 0.5


@pytest.mark.slow
def test_a_shortage_takes_strips_first_and_tiles_last(tiny_bundle):
    planner, size = loaded(tiny_bundle).planner, (720, 1280)
    ladder = [Workload(1, None)]
    for _ in range(4):
        ladder.append(planner.lower(size, ladder[-1]))
        assert planner.plan(size, UpscaleOptions()).in_strips == ladder[-1].in_strips
    expected = [(640, True), (256, True), (640, False), (320, False)]
    assert [(one.tile_px, one.in_strips) for one in ladder[1:]] == expected


def planner_for(monkeypatch, device, free_gb, host_gb=16):
    monkeypatch.setattr(memory, "free_bytes", lambda _: free_gb * 10**9)
    monkeypatch.setattr(strip_planner, "free_ram", lambda: host_gb * 10**9)
    return StripPlanner(device, BYTES_PER_PIXEL["kl"] // 2, 2)


@pytest.mark.parametrize("free_gb", [4, 4.5, 5, 6])
@pytest.mark.parametrize("size", [FULL_HD, UHD])
def test_neither_strips_nor_tiles_cover_over_a_quarter_more_than_the_frame(monkeypatch, size, free_gb):
    planner, seen = planner_for(monkeypatch, "cuda", free_gb), []
    workload = planner.plan(size, UpscaleOptions())
    layout = planner.strips(workload, size)
    assert workload.in_strips
    features = FeatureMap.of([torch.zeros(1, 1, size[0], 1)], replace(layout, device=CPU))
    assert sum(window.shape[2] for window, _ in features.windows(3)) <= 1.25 * size[0]
    cells = torch.zeros(1, 1, size[0] // 8, size[1] // 8)
    run_tiled(lambda tile: seen.append(tile.numel()) or tile, [(cells, 1)], 1, workload.tile_px // 8, 8, even=True)
    assert sum(seen) <= 1.25 * cells.numel()


@pytest.mark.parametrize(
    ("device", "size", "free_gb", "host_gb"),
    [("cuda", UHD, 4, 4), ("cuda", (4320, 7680), 24, 99), ("cpu", UHD, 6, 6), ("mps", UHD, 10, 10)],
)
def test_tiles_are_planned_where_strips_do_not_fit(monkeypatch, device, size, free_gb, host_gb):
    said = []
    assert (
        planner_for(monkeypatch, device, free_gb, host_gb).plan(size, UpscaleOptions(), said.append).in_strips is False
    )
    assert "tiles of" in said[0]


@pytest.mark.parametrize(
    ("device", "size", "free_gb", "value_bytes"),
    [
        ("mps", FULL_HD, 6, 2),
        ("mps", UHD, 20, 2),
        ("mps", FULL_HD, 7, 4),
        ("mps", FULL_HD, 20, 4),
        ("cuda", UHD, 3.5, 2),
    ],
)
def test_strips_need_room_for_only_one_tile_of_the_unet(monkeypatch, device, size, free_gb, value_bytes):
    planner_for(monkeypatch, device, free_gb)
    planner = StripPlanner(device, BYTES_PER_PIXEL["kl"] * value_bytes // 4, value_bytes)
    assert planner.plan(size, UpscaleOptions()).in_strips


@pytest.mark.slow
@pytest.mark.parametrize(
    ("device", "size", "free_gb", "offloads"),
    [("cuda", (1920, 2560), 5, False), ("cuda", FULL_HD, 4, False), ("mps", FULL_HD, 6, False), ("cuda", UHD, 4, True)],
)
@torch.no_grad()
def test_the_vae_at_its_real_shapes_stays_within_the_free_memory(monkeypatch, device, size, free_gb, offloads):
    """Tensors are counted without computing. Attention is in chunks, as on a Mac or with ROCm."""
    planner = planner_for(monkeypatch, device, free_gb)
    workload = planner.plan(size, UpscaleOptions())
    said = []
    with torch.device("meta"):
        whole = KLAutoencoder(random_vae(), 1.0).half()
        image = torch.empty(1, 3, *size, dtype=torch.float16)
    bound_attention(whole)
    split = split_into_strips(whole, replace(planner.strips(workload, size, report=said.append), device=image.device))
    monkeypatch.setattr(torch.Tensor, "cpu", lambda strip: strip.new_empty(1).expand(strip.shape))
    with Peak() as count:
        split.decode(split.encode(image), image)
    assert workload.in_strips and bool(said) == offloads and count.peak < 0.9 * free_gb * 10**9


def test_only_what_has_no_room_is_offloaded_and_that_is_said_once(tiny_bundle, monkeypatch):
    said = []
    model = load_bundle(
        tiny_bundle, UpscaleOptions(scale=1, **TILES), device=CPU, dtype=torch.float32, report=said.append
    )
    images = sample_images(1, 136, 64)
    [expected] = model(images)
    monkeypatch.setattr(StripPlanner, "can_offload", True)
    place = Store.place
    offloaded = []

    def count(store, strip):
        placed, size = place(store, strip)
        offloaded[-1] += not size
        assert store.held_bytes <= store.room_bytes
        return placed, size

    monkeypatch.setattr(Store, "place", count)
    for room_bytes in (10**9, 10**5, 0):
        assert bool(said) == any(offloaded)
        monkeypatch.setattr(StripPlanner, "map_bytes", room_bytes)
        offloaded.append(0)
        assert apart(model(images)[0], expected) <= 1
    assert 0 == offloaded[0] < offloaded[1] < offloaded[2] and said == [strip_planner.OFFLOADING]


def test_a_shortage_on_a_card_offloads_all_strips_before_it_takes_tiles(monkeypatch):
    planner = planner_for(monkeypatch, "cuda", 5)
    first = planner.plan(FULL_HD, UpscaleOptions(tile_px=256))
    assert planner.strips(first, FULL_HD).store.room_bytes > 3 * 10**9
    second = planner.lower(FULL_HD, first)
    assert second.in_strips and planner.strips(second, FULL_HD).store.room_bytes == 0
    assert planner.lower(FULL_HD, second).in_strips is False


@pytest.mark.slow
def test_progress_in_strips_goes_from_nothing_to_all(tiny_bundle):
    model, shares = loaded(tiny_bundle, **TILES), []
    model.progress = shares.append
    model(sample_images(1, 136, 64))
    assert shares == sorted(shares) and shares[0] < 0.1 and shares[-1] == 1
