"""Small print stays as readable as it came: there little of the model's result is taken, elsewhere all of it."""

import cv2
import numpy as np
import pytest
from PIL import Image, ImageDraw, ImageFont

from image_core.networks.local_strength.detectors import find_faces, find_fragile_detail, find_text
from image_core.upscalers.arrays import pull_back
from tests.support.tiny_lite import upscaler

WORDS = "Total: 4,827.50 EUR (19 %) Ingredients: water"
SIDE = 64


def letters(letter_px=24, ink=30, paper=245):
    """A page whose letters are so high at four times its size."""
    page = Image.new("L", (4 * SIDE, 4 * SIDE), paper)
    for line, top in enumerate(range(4, 4 * SIDE, round(1.4 * letter_px))):
        ImageDraw.Draw(page).text((6, top), WORDS[line % 9 :], ink, ImageFont.load_default(letter_px))
    return small(np.asarray(page))


def small(page):
    return cv2.cvtColor(cv2.resize(page, (SIDE, SIDE), interpolation=cv2.INTER_AREA), cv2.COLOR_GRAY2RGB)


def drawing():
    page = np.full((4 * SIDE, 4 * SIDE), 245, np.uint8)
    for angle in np.linspace(0, np.pi, 12, endpoint=False):
        reach = 90 * np.array([np.cos(angle), np.sin(angle)])
        ends = (128 + reach).astype(int).tolist(), (128 - reach).astype(int).tolist()
        cv2.line(page, *ends, 20, 4, cv2.LINE_AA)
    return small(cv2.circle(page, (70, 60), 40, 20, 5, cv2.LINE_AA))


def noise(sigma=0.0):
    values = cv2.GaussianBlur(np.random.default_rng(1).normal(0, 1, (4 * SIDE, 4 * SIDE)), (0, 0), sigma or 0.5)
    return small(np.clip(128 + 50 * values / values.std(), 0, 255).astype(np.uint8))


PAGES = {
    "ink": letters(),
    "light on dark": letters(28, 235, 25),
    "pale": letters(20, 120, 200),
    "tiny": letters(14),
    "on its side": np.rot90(letters()),
}


@pytest.mark.parametrize("page", PAGES.values(), ids=PAGES)
def test_little_of_the_model_is_left_on_small_print(page):
    taken = find_fragile_detail(page)
    assert taken.shape == (SIDE // 4, SIDE // 4) and taken.max() <= 1 and taken.mean() > 0.5


@pytest.mark.parametrize("image", [noise(), noise(4), noise(12)], ids=["noise", "leaves", "clouds"])
def test_everything_else_gets_all_of_it(image):
    assert not find_fragile_detail(image).any()


def test_a_drawing_is_no_print_though_a_circle_with_lines_may_pass_for_a_face():
    assert not find_text(drawing()).any()
    assert find_faces(drawing()).mean() < 0.04


def test_large_letters_get_nearly_all_of_it():
    assert find_text(letters(70)).mean() < 0.1


def test_a_single_line_is_found_to_its_ends():
    page = Image.new("L", (4 * SIDE, 4 * SIDE), 245)
    ImageDraw.Draw(page).text((32, 122), "Platform 9 departs", 30, ImageFont.load_default(22))
    found = find_text(small(np.asarray(page)))
    assert found[8, 2:13].min() > 0.9 and found[:4].max() == 0


def test_less_is_taken_wherever_there_is_print_and_nowhere_else():
    (result, plain), share = np.random.default_rng(0).random((2, 300, 500, 3), np.float32), np.zeros((300, 500))
    share[110:140, 190:240], share[-9:, -9:] = 0.9, 0.5
    expected = result + share[..., None] * (plain - result)
    pull_back(result, plain, share)
    assert np.allclose(result, expected, atol=1e-6)


@pytest.mark.parametrize(("scale", "is_protected"), [(1, False), (2, True)])
def test_what_is_hardly_enlarged_gets_all_of_it(generator, scale, is_protected):
    model, unprotected = upscaler(generator, scale=scale), upscaler(generator, scale=scale)
    unprotected.protects_detail = False
    assert np.array_equal(model([letters()])[0], unprotected([letters()])[0]) != is_protected
