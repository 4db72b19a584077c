"""The picture between two frames, on content whose true picture is known."""

from dataclasses import replace

import cv2
import numpy as np
import pytest

from osediff_video.stages.interpolation import mixing, network, transition
from osediff_video.stages.interpolation.transition import Transition, make_working_picture
from osediff_video.types import ColorTags, Frame, Planes
from osediff_video.types.color import BT2020
from tests.support.motion import error, pan

SIZE = 96, 160


def between(first, second, time=0.5):
    first, second = (one if isinstance(one, Frame) else Frame(one) for one in (first, second))
    return Transition(first, second, make_working_picture(first), make_working_picture(second)).at(time)


@pytest.mark.parametrize("shift", [4, 8, 14])
def test_a_pan_is_followed_up_to_the_border(shift):
    made, truth = between(pan(0, SIZE), pan(16, SIZE), shift / 16).image, pan(shift, SIZE)
    assert error(made, truth) < 1
    assert error(made[:, [0, 1, -2, -1]], truth[:, [0, 1, -2, -1]]) < 3


def test_a_ball_that_moves_further_than_its_size_is_shown_once():
    first, truth, second = (cv2.circle(pan(0, SIZE), (x, 48), 10, (250, 220, 30), -1) for x in (64, 80, 96))
    assert error(between(first, second).image, truth) < 0.25 * error(first, truth)


def test_a_subtitle_stays_over_a_pan():
    letters = np.zeros(SIZE, np.uint8)
    letters[68:80, 30:130] = (np.random.default_rng(0).random((6, 50)) < 0.4).repeat(2, 0).repeat(2, 1)
    outline = cv2.dilate(letters, np.ones((3, 3))) > 0
    first, truth, second = (np.where(outline[..., None], 255 * letters[..., None], pan(x, SIZE)) for x in (0, 6, 12))
    made = between(first, second).image
    assert error(made[outline], truth[outline]) < 3 and error(made, truth) < 2


@pytest.mark.parametrize("period", [10, 16])
def test_a_fence_keeps_its_bars(period):
    wide = pan(0, (96, 200))
    wide[30:70, np.arange(200) % period < 3] = 240
    assert error(between(wide[:, :160], wide[:, 8:168]).image[30:70], wide[30:70, 4:164]) < 3


@pytest.mark.parametrize("to", [0, 255])
def test_a_fade_is_even(to):
    first, truth, second = (cv2.convertScaleAbs(pan(x, SIZE), None, 1 - x / 40, to * x / 40) for x in (0, 6, 12))
    assert error(between(first, second).image, truth) < 1.5


@pytest.mark.parametrize("second", [pan(0, SIZE, seed=1), pan(4, SIZE) // 8 + 220], ids=["another scene", "a flash"])
def test_what_cannot_be_followed_shows_the_nearer_frame(second):
    first = pan(0, SIZE)
    assert between(first, second, 0.4).image is first and between(first, second, 0.6).image is second


def test_a_region_that_cannot_be_followed_shows_the_nearer_frame():
    first, truth, second = (pan(shift, (96, 384)) for shift in (0, 2, 8))
    first[:, :112], second[:, :112] = (pan(0, (96, 112), seed) for seed in (1, 2))
    made = between(first, second, 0.25).image
    assert error(made[:, :80], first[:, :80]) < 2 and error(made[:, 160:], truth[:, 160:]) < 1


def test_hdr_keeps_its_depth_and_its_values_above_white():
    def frame(shift):
        planes = Planes.from_rgb(pan(shift, SIZE), 10, ColorTags(BT2020, BT2020, 16, False))
        return Frame(planes=replace(planes, y=np.minimum(planes.y + 300, 1023)))

    made, truth = between(frame(0), frame(8)).planes, frame(4).planes
    assert (made.bit_depth, made.color, made.y.max()) == (10, truth.color, 1023)
    assert error(made.y, truth.y) < 3 and error(made.u, truth.u) < 1


def test_alpha_moves_also_where_the_colour_is_flat():
    black = np.zeros((*SIZE, 3), np.uint8)
    first, truth, second = (cv2.circle(np.zeros(SIZE, np.uint8), (x, 48), 24, 255, -1) for x in (70, 76, 82))
    made = between(Frame(black, alpha=first), Frame(black, alpha=second))
    assert error(made.alpha, truth) < 0.2 * error(first, truth) and not made.image.any()


def test_the_motion_of_the_source_moves_a_larger_result():
    large = [pan(shift, (150, 270)) for shift in (0, 6, 12)]
    first, _, second = (Frame(one, original=cv2.resize(one, (90, 75), interpolation=cv2.INTER_AREA)) for one in large)
    assert error(between(first, second).image, large[1]) < 2


@pytest.mark.parametrize("size", [(1, 1), (3, 301), (201, 2)])
def test_any_size(size):
    assert between(pan(0, size), pan(1, size)).size == size


def test_without_the_kernel_the_picture_is_the_same(monkeypatch):
    expected = between(pan(0), pan(5)).image
    for module in (mixing, network):
        monkeypatch.setattr(module, "shared_binding", lambda: None)
    monkeypatch.setattr(transition, "load_network", lambda: network.Network(network.WEIGHTS))
    assert error(between(pan(0), pan(5)).image, expected) < 0.2


def count_yellow(image):
    return (image[..., 0].astype(int) - image[..., 2] > 130).sum()


@pytest.mark.parametrize("time", [0.25, 0.5, 0.75])
@pytest.mark.parametrize(("radius", "distance"), [(3, 16), (5, 40), (5, 120)])
def test_a_small_ball_shows_once_while_the_background_moves(radius, distance, time):
    first, second = (cv2.circle(pan(4 * n, SIZE), (20 + n * distance, 48), radius, (250, 230, 20), -1) for n in (0, 1))
    made = between(first, second, time).image
    assert 0.5 < count_yellow(made) / count_yellow(first) < 1.4
    assert error(made[:36], pan(round(4 * time), SIZE)[:36]) < 1


@pytest.mark.parametrize("colour", [(0, 200, 0), (255, 60, 200)])
def test_text_as_bright_as_its_background_stays(colour):
    first, truth, second = (cv2.putText(pan(x, SIZE), "LAP 3/12", (30, 50), 0, 0.6, colour, 2) for x in (0, 7, 14))
    wrong = np.abs(between(first, second).image.astype(int) - truth).max(2) > 50
    assert wrong[(truth == colour).all(2)].mean() < 0.05


@pytest.mark.parametrize("time", [0.2, 0.5])
@pytest.mark.parametrize("shift", [0, 3])
def test_grain_keeps_its_strength(shift, time):
    rng = np.random.default_rng(0)
    first, second = ((90 + pan(x, SIZE) / 4 + rng.normal(0, 4, (*SIZE, 1))).astype(np.uint8) for x in (0, shift))
    before, after = (
        np.diff(np.diff(one / 1, axis=0), axis=1).std() for one in (first, between(first, second, time).image)
    )
    assert after == pytest.approx(before, 0.15)
