"""The grid of a pixel shuffle goes, and patterns of the source stay."""

import cv2
import numpy as np
import pytest

from image_core.upscalers.grid import remove_grid

ROWS, COLUMNS = np.indices((37, 50))
SOURCES = {
    "flat": 0 * ROWS + 0.3,
    "sky": ROWS / 100,
    "checkerboard": (ROWS + COLUMNS) % 2 * 0.5,
    "faint checkerboard": (ROWS + COLUMNS) % 2 * 0.03,
    "weave": (ROWS // 2 + COLUMNS // 2) % 2 * 0.2,
    "slats": (ROWS % 3 == 0) * 0.1,
    "edge": (ROWS > 17) * 0.8,
}


@pytest.mark.parametrize("scale", [2, 3, 4])
@pytest.mark.parametrize("source", SOURCES)
def test_only_the_grid_goes(source, scale):
    clean = cv2.resize(np.dstack(3 * [np.float32(SOURCES[source])]), None, None, scale, scale, cv2.INTER_LANCZOS4)
    bias = np.random.default_rng(0).normal(0, 1 / 127.5, (scale, scale, 3)).astype(np.float32)
    remove_grid(image := clean + np.tile(bias - bias.mean((0, 1)), (*ROWS.shape, 1)), scale)
    assert 127.5 * (image - clean).std() < 0.15 + 2 * clean.std()  # a pattern changes by less than 2 %


@pytest.mark.parametrize("side", [1, 2, 9])
def test_black_stays_black_at_any_size(side):
    remove_grid(image := np.full((4 * side, 4 * side, 3), -1, np.float32), 4)
    assert (image == -1).all()


def test_a_grid_that_is_stronger_in_texture_goes_there_and_does_not_echo_in_the_sky():
    rng, is_textured = np.random.default_rng(0), np.arange(400)[:, None, None] >= 200
    clean = cv2.resize(rng.normal(0, 0.25, (100, 100, 3)), (400, 400), interpolation=cv2.INTER_LANCZOS4) * is_textured
    bias = np.tile(np.float32([1, 1, -1, -1]) / 127.5, 100)[:, None]
    remove_grid(image := np.float32(clean + bias * is_textured).clip(-1, 1), 4)
    left = (image - clean.clip(-1, 1)) / bias
    assert abs(left[208:].mean()) < 0.3 and np.abs(left[:160]).max() < 0.05


@pytest.mark.parametrize("is_dark", [np.arange(256) < 130, (np.arange(256) + 15) % 16 < 2], ids=["edge", "table"])
def test_straight_lines_get_no_excess(is_dark, monkeypatch):
    clean = np.tile(np.float32(0.8 - 1.6 * is_dark)[:, None], (256, 1, 3))
    remove_grid(image := clean.copy(), 4)
    monkeypatch.setattr("image_core.upscalers.grid.estimate_excess", lambda *_: np.zeros((4, 4), np.float32))
    remove_grid(clean, 4)
    assert np.array_equal(image, clean)
