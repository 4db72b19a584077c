"""The bundled cascade on input that it must leave alone."""

import numpy as np
import pytest

from image_core.color import tones
from image_core.images import to_tensor
from osediff_video import UpscaleOptions, load_upscaler
from osediff_video.metrics.image import luma, psnr
from tests.image_core.test_lite_guards import COLOURS, line_art, mean_error, scene, text
from tests.support.embedded import SCALE, plain, small


@pytest.fixture(scope="module")
def model():
    return load_upscaler("lite-cascade", UpscaleOptions(SCALE), device="cpu", precision="fp32")


@pytest.mark.parametrize("colour", COLOURS, ids=str)
def test_flat_stays_flat(model, colour):
    difference = np.abs(model([np.full((24, 40, 3), colour, np.uint8)])[0].astype(int) - colour)
    assert difference.mean() < 1 and difference.max() <= 8


def test_grey_stays_grey(model):
    assert np.ptp(model([small(scene())[..., :1].repeat(3, 2)])[0], axis=2).mean() < 1


def test_small_letters_are_those_of_bicubic(model):
    low = small(text())
    assert mean_error(model([low])[0], plain(low)) < 0.5


@pytest.mark.parametrize("draw", [line_art, scene])
def test_it_is_nearer_to_the_truth_than_bicubic(model, draw):
    truth, low = luma(draw()), small(draw())
    assert psnr(luma(model([low])[0]), truth) > psnr(luma(plain(low)), truth)


def test_the_tones_that_are_kept_are_those_of_the_input_and_not_of_lite_x2(model):
    low = small(line_art()) // 2 + 64
    (result,) = model.with_options(UpscaleOptions(SCALE, keep_tones=True))([low])
    assert (tones(to_tensor([result])) - tones(to_tensor([plain(low)]))).abs().max() * 127.5 < 0.3
