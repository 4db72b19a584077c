"""Repairs are chosen for damage, and not for what resembles it."""

import cv2
import numpy as np
import pytest

from benchmarks.film_damage import draw_flicker
from osediff_video.workflow.film_advice import choose_repairs
from osediff_video.workflow.film_evidence import measure_samples
from osediff_video.workflow.film_samples import Sample

COUNT = 14
COLOUR = np.full((32, 32, 3), (200, 100, 50), np.uint8)


def shoot(positions=((0, 0),) * COUNT):
    noise = np.random.default_rng(0).normal(0, 90, (200, 260))
    scene = np.clip(128 + cv2.GaussianBlur(noise, (0, 0), 2), 0, 255).astype(np.uint8)
    return np.stack([scene[y : y + 120, x : x + 160] for x, y in positions])


def add_spots(frames, value, rng):
    for frame in frames:
        for centre in rng.integers(15, 105, (6, 2)).tolist():
            cv2.circle(frame, centre, 1, value, -1)
    return frames


def add_light(frames, offsets):
    return np.clip(frames + offsets[:, None, None], 0, 255).astype(np.uint8)


CASES = {
    "tripod": (lambda _: shoot(), ""),
    "black": (lambda _: shoot() * 0, ""),
    "pan with dropped frames": (lambda _: shoot([(2 * (n + n // 2), 0) for n in range(COUNT)]), ""),
    "fade": (lambda _: add_light(shoot(), -4 * np.arange(COUNT)), ""),
    "flash": (lambda _: add_light(shoot(), 60 * (np.arange(COUNT) == 6)), ""),
    "snow": (lambda rng: add_spots(shoot(), 255, rng), ""),
    "dirt": (lambda rng: add_spots(shoot(), 0, rng), "despot"),
    "slow pulse": (lambda _: add_light(shoot(), 10 * np.sin(np.arange(COUNT) / 2)), "deflicker"),
    "shake on threes": (lambda rng: shoot(rng.integers(0, 5, (COUNT, 2))).repeat(3, 0), "stabilize"),
    "film": (lambda rng: add_spots(draw_flicker(shoot(), rng, False), 255, rng), "deflicker despot"),
}


@pytest.mark.parametrize("case", CASES)
def test_only_the_repairs_that_would_help_are_chosen(case):
    rng = np.random.default_rng(1)
    make_frames, expected = CASES[case]
    evidence = measure_samples([Sample(list(make_frames(rng)), COLOUR)])
    assert [name for name, helps in choose_repairs(evidence).items() if helps] == expected.split()
