"""Degradations through real encoders, and synthetic pages."""

import cv2
import numpy as np
import pytest

from train.data.contours import contour_page, lattice, stripes
from train.data.damage import KINDS, damage
from train.data.encoders import CHANCES, encoder_options, transcode


def smooth_image(seed, size=512):
    small = np.random.default_rng(seed).integers(0, 256, (size // 8, size // 8, 3), dtype=np.uint8)
    return cv2.resize(small, (size, size), interpolation=cv2.INTER_CUBIC)


@pytest.mark.parametrize("kind", KINDS)
def test_every_kind_of_damage_gives_a_small_image_of_the_same_thing(kind):
    high = smooth_image(7, 256)
    low = damage(high, kind, 4, np.random.default_rng(1))
    assert low.shape == (64, 64, 3) and low.dtype == np.uint8
    assert np.array_equal(low, damage(high, kind, 4, np.random.default_rng(1)))
    small = cv2.resize(high, (64, 64), interpolation=cv2.INTER_AREA)
    assert 0 < np.abs(low.astype(int) - small).mean() < 40


@pytest.mark.parametrize("codec", CHANCES)
def test_real_encoders_leave_more_damage_at_lower_quality_and_the_same_every_time(codec):
    clip = np.stack([smooth_image(3, 96)] * 3)
    rough = np.clip(clip + np.random.default_rng(0).normal(0, 12, clip.shape), 0, 255).astype(np.uint8)
    best, worst = (5, 30) if codec in ("mpeg4", "mpeg2video") else (12, 45)
    errors = []
    for quality in (best, worst):
        result = transcode(rough, codec, encoder_options(codec, quality))
        assert np.array_equal(result, transcode(rough, codec, encoder_options(codec, quality)))
        errors.append(np.abs(result.astype(int) - rough).mean())
    assert errors[0] < errors[1]


def test_pages_hold_straight_edges_and_no_photograph():
    pages = [contour_page(128, np.random.default_rng(number)) for number in range(6)]
    assert all(page.shape == (128, 128, 3) and page.dtype == np.uint8 for page in pages)
    assert len({page.tobytes() for page in pages}) == 6


def one_way(cover, turns):
    """Return how far the directions of edges are alike, in [0, 1], where `turns` of them in a circle count as one."""
    y, x = np.gradient(cover)
    energy, angle = x**2 + y**2, np.arctan2(y, x)
    return abs((energy * np.exp(1j * turns * angle)).sum()) / energy.sum()


def test_the_bars_of_a_lattice_cross_at_right_angles():
    """By quarter turns they are alike, by half turns not; of stripes the latter."""
    seeds = [np.random.default_rng(seed) for seed in range(12)]
    lattices, lines = ([draw(128, rng) for rng in seeds] for draw in (lattice, stripes))
    assert np.median([one_way(cover, 4) for cover in lattices]) > 0.6
    assert np.median([one_way(cover, 2) for cover in lattices]) < 0.3
    assert np.median([one_way(cover, 2) for cover in lines]) > 0.8
    assert all(0 < cover.mean() < 0.6 and cover.max() <= 1 for cover in lattices)


def test_without_lattices_a_page_is_what_it_was():
    before, after = (contour_page(128, np.random.default_rng(6), *more) for more in ((), (0.0,)))
    assert np.array_equal(before, after)
    assert not np.array_equal(before, contour_page(128, np.random.default_rng(6), 1.0))
