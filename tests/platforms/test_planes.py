"""Expressions of planes, the block warp and the motion search: NumPy's results, and the same bits from each library."""

import numpy as np
import pytest

from image_core.arrays import expression
from image_core.arrays.expression import read_plane
from image_core.arrays.filters import blur, read_area_mean, read_bicubic, stretch
from image_core.kernel import binding
from image_core.kernel.binding import Binding
from osediff_video.flow import warp
from osediff_video.stages.interpolation import search
from tests.support.kernels import HERE


def compute_with_each(module, work, monkeypatch, kinds=HERE):
    """Return the result of the libraries, with one thread and with three, and that without any."""
    results, bindings = [], [Binding(HERE[kind]) for kind in kinds]
    monkeypatch.setattr(binding, "THREAD_SAMPLES", 16)
    for one in (*bindings, bindings[0].with_threads(lambda: 3), None):
        monkeypatch.setattr(module, "shared_binding", lambda one=one: one)
        results.append(work())
    assert all(np.array_equal(results[0], one) for one in results[:-1])
    return results[0], results[-1]


@pytest.mark.parametrize("seed", range(36))
def test_an_expression_of_any_sizes_and_strides(seed, monkeypatch):
    rng = np.random.default_rng(seed)
    old, new = rng.integers(1, (4, 40, 90, 90)[seed % 4], (2, 2)).tolist()
    image = rng.uniform(0, 255, (*old, 3)).astype((np.uint8, np.uint16, np.float32)[seed % 3])[::-1]
    other, depth = rng.uniform(1, 9, (3 * new[1], new[0])).T, (None, 8, 10)[seed // 12]

    def work():
        difference = abs(read_bicubic(image, new) - stretch(image[..., 1], other.shape))
        return (difference / other * 30 + blur(other, 0.7, 2)).clip(other, 700).compute(depth)

    made, expected = compute_with_each(expression, work, monkeypatch)
    assert made.dtype == expected.dtype and abs(made.astype(float) - expected).max() <= (1 if depth else 0.01)


def test_rounding_has_no_bias_and_clips():
    values = np.array([[0.5, 1.5, 2.5, -3, 1e9, np.nan]], np.float32)
    assert read_plane(values).compute(10).tolist() == [[0, 2, 2, 0, 1023, 0]]


def test_planes_of_two_sizes_are_refused():
    with pytest.raises(ValueError, match="cannot be combined"):
        read_plane(np.zeros((2, 3))) + np.zeros((3, 2))


def test_the_block_warp(monkeypatch):
    rng = np.random.default_rng(0)
    plane, blocks = blur(rng.random((50, 83)), 1, 1).compute(), rng.uniform(-1, 1, (3, 13, 21)).astype(np.float32)
    fused = [kind for kind in HERE if kind != "plain"] or HERE
    assert np.allclose(*compute_with_each(warp, lambda: warp.warp_blocks(plane, blocks), monkeypatch, fused), atol=0.01)


def test_the_search_finds_an_object_that_moves_further_than_its_size(monkeypatch):
    rng = np.random.default_rng(0)
    first, second = np.repeat(rng.integers(0, 90, (1, 28, 36, 4), np.uint8), 2, 0)
    first[2:8, 20:26] = second[15:21, 9:15] = rng.integers(120, 250, (6, 6, 4))
    still = np.zeros((28, 36, 2), np.float32)
    made, expected = compute_with_each(search, lambda: search.search_motion(first, second, still), monkeypatch)
    assert np.array_equal(made, expected) and (made[2:8, 20:26] == (-44, 52)).all() and not made[24:].any()


@pytest.mark.parametrize("seed", range(24))
def test_an_area_mean_weighs_each_sample_by_its_overlap(seed, monkeypatch):
    rng = np.random.default_rng(seed)
    (height, width), (rows, columns) = rng.integers(1, 70, 2), rng.integers(1, 40, 2)
    image = rng.uniform(0, 255, (height, width, 1 + seed % 4)).astype((np.uint8, np.uint16, np.float32)[seed % 3])
    expected = image.repeat(rows, 0).reshape(rows, height, width, -1).mean(1)
    expected = expected.repeat(columns, 1).reshape(rows, columns, width, -1).mean(2).reshape(rows, -1)
    for made in compute_with_each(expression, lambda: read_area_mean(image, (rows, columns)).compute(), monkeypatch):
        assert abs(made - expected).max() < 0.01
