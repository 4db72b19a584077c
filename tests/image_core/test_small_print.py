"""Small print stays as readable as it came: there little of the model's result is taken, elsewhere all of it."""

import cv2
import numpy as np
import pytest
import torch
from PIL import Image, ImageDraw, ImageFont

from image_core.images import resize_bicubic, to_tensor
from image_core.local_strength.small_faces import small_faces
from image_core.local_strength.small_print import small_print
from image_core.local_strength.spared import LEFT_ON_PRINT, left_of_model, with_less_of_model
from osediff_video import load_upscaler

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
    left = left_of_model([page], (4 * SIDE, 4 * SIDE))
    assert left.shape == (1, 1, SIDE // 4, SIDE // 4) and left.min() >= LEFT_ON_PRINT - 1e-6 and left.mean() < 0.5


@pytest.mark.parametrize("image", [noise(), noise(4), noise(12)], ids=["noise", "leaves", "clouds"])
def test_everything_else_gets_all_of_it(image):
    assert left_of_model([image], (4 * SIDE, 4 * SIDE)) is None


def test_a_drawing_is_no_print_though_a_circle_with_lines_may_pass_for_a_face():
    assert not small_print(to_tensor([drawing()])).any()
    assert small_faces(to_tensor([drawing()])).mean() < 0.04


def test_large_letters_get_nearly_all_of_it():
    assert small_print(to_tensor([letters(70)])).mean() < 0.1


def test_a_single_line_is_found_to_its_ends():
    page = Image.new("L", (4 * SIDE, 4 * SIDE), 245)
    ImageDraw.Draw(page).text((32, 122), "Platform 9 departs", 30, ImageFont.load_default(22))
    found = small_print(to_tensor([small(np.asarray(page))]))[0, 0]
    assert found[8, 2:13].min() > 0.9 and found[:4].max() == 0


def test_less_is_taken_wherever_there_is_print_and_nowhere_else():
    (result, plain), left = torch.rand(2, 2, 3, 300, 500), torch.ones(2, 1, 19, 32)
    left[0, 0, 7:9, 12:15], left[1, 0, -1, -1] = 0.1, 0.5
    expected = torch.lerp(plain, result, torch.nn.functional.interpolate(left, (300, 500), mode="bilinear"))
    assert torch.allclose(expected, with_less_of_model(result, plain, left), atol=1e-6)


def test_what_is_hardly_enlarged_gets_all_of_it():
    assert left_of_model([letters()], (SIDE, SIDE)) is None


def test_a_device_finds_what_a_cpu_finds():
    page = letters()
    both = (left_of_model(images, (128, 100)) for images in ([page], torch.from_numpy(page)[None]))
    assert torch.equal(*both)


def test_lite_leaves_print_nearly_as_it_came():
    page, model = letters(), load_upscaler("lite")
    result, plain = (image.astype(float) for image in (model([page])[0], resize_bicubic(page, 4 * SIDE, 4 * SIDE)))
    far = np.abs(result - plain).mean((0, 1, 2))
    assert 0 < far < 4, "of the model's whole result it is 9"
