"""The bundled cascade: input that it must leave alone, and its place in a job."""

import pytest

from image_core.images import to_tensor
from osediff_video import UpscaleOptions, load_upscaler
from tests.guards.material import bicubic, line_art, mean_error, small, text
from tests.support.colors import tones


@pytest.fixture(scope="module")
def model():
    return load_upscaler("lite", UpscaleOptions(4), device="cpu", precision="fp32")


@pytest.mark.parametrize("name", ["lite", "lite-faithful"])
def test_small_letters_are_those_of_bicubic(name):
    model, low = load_upscaler(name, precision="fp32"), small(text())
    assert mean_error(model([low])[0], bicubic(low)) < 0.5


def test_the_tones_that_are_kept_are_those_of_the_input_and_not_of_lite_x2(model):
    low = small(line_art()) // 2 + 64
    (result,) = model.with_options(UpscaleOptions(4, keep_tones=True))([low])
    assert (tones(to_tensor([result])) - tones(to_tensor([bicubic(low)]))).abs().max() * 127.5 < 0.3
