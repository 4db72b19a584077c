"""Tiles cover everything once, leave no seam, and cost nothing when they are not needed."""

import itertools

import numpy as np
import pytest
import torch
from torch.nn import functional as F

from image_core.device.tiling import Tiling, run_tiled, starts
from image_core.images import resize_bicubic, to_tensor
from image_core.upscalers.stitching import stitch_tiles
from osediff_video.images import parts
from tests.support.colors import tones
from tests.support.tiny_lite import random_generator, sample_images, upscaler


@pytest.fixture
def image():
    return torch.rand(2, 3, 8 * 13, 8 * 17, generator=torch.Generator().manual_seed(0)) * 2 - 1


@pytest.mark.parametrize("length", range(1, 60))
def test_tiles_cover_the_whole_length(length):
    first = starts(length, 8, 3)
    assert first[0] == 0 and first[-1] + min(8, length) == length
    assert all(0 < b - a <= 5 for a, b in itertools.pairwise(first))


@pytest.mark.parametrize(("tile", "overlap"), [(4, 1), (5, 2), (8, 4), (12, 3)])
def test_a_local_function_is_the_same_with_and_without_tiles(image, tile, overlap):
    result = run_tiled(lambda x: x * 2 + 1, [(image, 8)], 8, tile, overlap)
    assert torch.allclose(result, image * 2 + 1, atol=1e-5)


def test_a_function_that_sees_its_surroundings_is_nearly_the_same(image):
    kernel = torch.full((3, 1, 9, 9), 1 / 81)

    def blur(x):
        return F.conv2d(F.pad(x, (4, 4, 4, 4), mode="replicate"), kernel, groups=3)

    assert (run_tiled(blur, [(image, 8)], 8, 8, 4) - blur(image)).abs().max() < 2e-3


def test_sizes_may_change_and_several_inputs_are_cut_alike(image):
    latent = F.avg_pool2d(image, 8)
    down = run_tiled(lambda x: F.avg_pool2d(x, 8), [(image, 8)], 1, 6, 2)
    assert torch.allclose(down, latent, atol=1e-6)
    up = run_tiled(lambda z, x: F.interpolate(z, scale_factor=8) + x, [(latent, 1), (image, 8)], 8, 6, 2)
    assert torch.allclose(up, F.interpolate(latent, scale_factor=8) + image, atol=1e-5)


def test_one_tile_is_one_call_on_the_input_itself(image):
    seen = []
    run_tiled(lambda x: seen.append(x) or x, [(image, 8)], 8, 17, 4)
    assert len(seen) == 1 and seen[0] is image


def test_wrong_sizes_are_refused(image):
    with pytest.raises(ValueError, match="overlap"):
        run_tiled(lambda x: x, [(image, 8)], 8, 8, 5)
    with pytest.raises(ValueError, match="same cells"):
        run_tiled(torch.add, [(image, 8), (image, 1)], 8, 8, 4)


def test_neighbouring_tiles_fade_into_each_other():
    """Two tiles that disagree by 1 leave a slope over half of their overlap, no step."""
    values = iter((0.0, 1.0))
    result = run_tiled(lambda x: torch.full_like(x, next(values)), [(torch.zeros(1, 1, 64, 8 * 12), 8)], 8, 8, 4)
    row = result[0, 0, 32]
    assert row[0] == 0 and row[-1] == 1 and 0 < row.diff().max() < 0.1


@pytest.mark.parametrize("size", [(800, 60), (600, 45)])
def test_a_very_large_image_is_made_in_parts_to_nearly_the_same(monkeypatch, size):
    [image] = sample_images(1, 400, 30)
    model = upscaler(random_generator())
    whole, shares = model([image], size)[0], []
    monkeypatch.setattr(parts, "LARGE_PX", 1 << 14)
    model.progress = shares.append
    result = parts.upscale_in_parts(model, image, size)
    assert len(list(parts.split_rows(400, size, 64))) > 1
    assert np.abs(result.astype(int) - whole).max() <= 2
    assert shares == sorted(shares) and shares[-1] == 1 and model.progress == shares.append


def test_parts_keep_the_tones_of_their_blocks(monkeypatch):
    [image] = sample_images(1, 400, 30)
    monkeypatch.setattr(parts, "LARGE_PX", 1 << 14)
    result = parts.upscale_in_parts(upscaler(random_generator(), keep_tones=True), image, (800, 60))
    moved = tones(to_tensor([result])) - tones(to_tensor([resize_bicubic(image, 800, 60)]))
    assert moved.abs().max() < 0.15 * 2 / 255


@pytest.mark.parametrize(("rows", "size"), [(401, (601, 1 << 20)), (9, (18, 1 << 26)), (10_000, (12_500, 25_000))])
def test_parts_cover_all_rows_and_share_some(rows, size):
    found = list(parts.split_rows(rows, size, 64))
    assert found[0][0].start == 0 and found[-1] == (slice(found[-1][0].start, rows), slice(found[-1][1].start, size[0]))
    assert all(target.start * rows == source.start * size[0] for source, target in found)
    assert all(before.stop - after.start >= 64 for (_, before), (_, after) in itertools.pairwise(found))


@pytest.mark.parametrize("grid", [(5, 7), (8, 30), (21, 9), (40, 33)])
def test_stitching_in_main_memory_equals_the_blend(grid):
    tiling = Tiling(*grid, tile=8, overlap=3)
    random = torch.Generator().manual_seed(0)
    tiles = [torch.rand(1, 3, 4 * height, 4 * width, generator=random) for *_, height, width in tiling.boxes]
    stitched = stitch_tiles(tiling, (tile[0].permute(1, 2, 0).numpy() for tile in tiles), 4)
    assert torch.allclose(torch.from_numpy(stitched), tiling.blend(tiles, 4)[0].permute(1, 2, 0), atol=1e-6)
