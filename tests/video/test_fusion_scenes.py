"""No frame of an awkward scene is worse for the frames before it."""

import cv2
import numpy as np
import pytest

from osediff_video import VideoOptions, load_upscaler, upscale_frames
from osediff_video.metrics.image import luma, psnr
from osediff_video.temporal import fusion_network
from tests.support.bounds import check_bound
from tests.video.test_fusion import HEIGHT, WIDTH, hand_held, printed, shown, small


@pytest.fixture(scope="module")
def page():
    return printed("The quick brown fox jumps")


def fade(page):
    return [np.uint8(shown(page, n, 0) * (1 - n / 12)) for n in range(9)]


def flash(page):
    return [cv2.add(frame, 90 * (n == 6)) if n == 6 else frame for n, frame in enumerate(hand_held(page, 8))]


def other_scene(page):
    """A cut that nobody found."""
    return [*hand_held(page, 6), shown(printed("Platform 9 - departures"), 0, 0)]


def overlay(page):
    """A subtitle stands still over what moves."""
    words, at, font = "Hello there", (20, 150), cv2.FONT_HERSHEY_SIMPLEX
    return [cv2.putText(shown(page, 3.3 * n, 0), words, at, font, 1, (255, 255, 0), 2) for n in range(9)]


def shake(page):
    return hand_held(page, 8, shake=12)


def passing(page):
    """Something moves over the page, quickly."""
    frames = hand_held(page, 9)
    return [cv2.rectangle(f.copy(), (14 * n, 40), (14 * n + 60, 150), (90, 30, 160), -1) for n, f in enumerate(frames)]


def before_a_grid(_):
    """A hand moves over thin lines that are at rest."""
    grid, skin = np.full((HEIGHT, WIDTH, 3), 40.0), np.random.default_rng(1).normal(0, 12, (HEIGHT, WIDTH))
    grid[6::19] = grid[:, 9::19] = 200
    skin = 170 + 20 * cv2.GaussianBlur(skin, (0, 0), 6)
    frames = []
    for number in range(10):
        moved = np.array([[1, 0, 3.0 * number], [0, 1, 1.8 * number]])
        fingers = np.zeros((HEIGHT, WIDTH))
        for left in (70, 110, 150):
            fingers = cv2.ellipse(fingers, (left, 40), (17, 70), 0, 0, 360, 1, -1, cv2.LINE_AA)
        share = cv2.GaussianBlur(cv2.warpAffine(fingers, moved, (WIDTH, HEIGHT)), (0, 0), 1)[..., None]
        hand = cv2.warpAffine(skin, moved, (WIDTH, HEIGHT), borderMode=cv2.BORDER_REFLECT)[..., None]
        frames.append(np.clip(grid + share * (hand * (1, 0.8, 0.7) - grid), 0, 255).astype(np.uint8))
    return frames


def still(page):
    return [shown(page, 0, 0)] * 6


def zoom(page):
    views = (cv2.getRotationMatrix2D((100, 100), 0, 1.04**n) for n in range(7))
    return [cv2.warpAffine(page, view, (WIDTH, HEIGHT), flags=cv2.INTER_CUBIC) for view in views]


def letterbox(page):
    return [np.pad(frame[30:-30], ((30, 30), (0, 0), (0, 0))) for frame in hand_held(page, 5)]


@pytest.fixture(scope="module", params=fusion_network.MODELS)
def model(request):
    return load_upscaler(request.param)


SCENES = fade, flash, other_scene, overlay, shake, passing, before_a_grid, still, zoom, letterbox


WORSE_FOR_NEIGHBOURS = {
    ("lite", fade): 0.135,
    ("lite", before_a_grid): 0.115,
}
"""Ceilings of the worst frame's loss, in dB. docs/results.md lists them under Limits."""


@pytest.mark.parametrize("scene", SCENES)
@pytest.mark.slow
def test_no_frame_of_any_scene_is_worse_for_its_neighbours(page, scene, model, request):
    truths = scene(page)
    lows = [small(truth) for truth in truths]
    fused, alone = (list(upscale_frames(lows, model=model, video=VideoOptions(fuse=on))) for on in (True, False))
    gains = [psnr(luma(a), luma(t)) - psnr(luma(b), luma(t)) for a, b, t in zip(fused, alone, truths, strict=True)]
    check_bound(request, -min(gains), 0.05, WORSE_FOR_NEIGHBOURS.get((model.name, scene)))
