"""How much of a cascade's generator counts."""

import numpy as np
import pytest

from image_core.upscalers.interface import Request
from osediff_video import UpscaleOptions, load_upscaler


def measure_share(model, deblur, is_video, scale=4):
    """Return what is left of a generator's change to the start."""
    cascade = load_upscaler(model, UpscaleOptions(scale, deblur=deblur))
    request = Request(np.zeros((8, 8, 3), np.uint8), start=np.zeros((16, 16, 3), np.uint8), is_video=is_video)
    start = np.zeros((8 * scale, 8 * scale, 3), np.float32)
    result = start + 0.5
    cascade.combine(request, start, result)
    return 2 * result.mean()


def test_a_video_gets_more_of_the_generator_the_softer_it_is():
    sharp, between, soft, softest = (measure_share("lite", deblur, True) for deblur in (0, 0.05, 0.3, 1))
    assert 0.4 < sharp < between < soft == softest == 1


@pytest.mark.parametrize(("model", "is_video"), [("lite", False), ("lite-faithful", True)])
def test_images_and_the_faithful_model_get_all_of_it(model, is_video):
    assert measure_share(model, 0, is_video) == 1


def test_it_fades_below_x4():
    double, triple, eightfold = (measure_share("lite", 0, False, scale) for scale in (2, 3, 8))
    assert 0 < double < triple < eightfold == 1
