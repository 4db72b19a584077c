"""How much of a cascade's generator counts."""

from functools import cache

import numpy as np
import pytest

from image_core.upscalers import cascade as cascade_module
from image_core.upscalers.finishing import finish_image, make_reference
from image_core.upscalers.interface import Request
from osediff_video import UpscaleOptions, VideoOptions, load_upscaler, upscale_frames
from tests.support.media_files import sample_image

load_once = cache(load_upscaler)


def measure_share(model, deblur, is_video, scale=4):
    """Return what is left of a generator's change to the start."""
    cascade = load_once(model).with_options(UpscaleOptions(scale, deblur=deblur))
    request = Request(np.zeros((8, 8, 3), np.uint8), start=np.zeros((16, 16, 3), np.uint8), is_video=is_video)
    start = np.zeros((8 * scale, 8 * scale, 3), np.float32)
    reference = make_reference(cascade.make_model_request(request, start.shape[:2]), start, protects_detail=False)
    return 2 * finish_image(start + 0.5, reference, "none", keeps_tones=False).mean()


def test_a_video_gets_more_of_the_generator_the_softer_it_is():
    sharp, between, soft, softest = (measure_share("lite", deblur, True) for deblur in (0, 0.05, 0.3, 1))
    assert 0.4 < sharp < between < soft == softest == 1


@pytest.mark.parametrize("scale", [2, 3, 4])
def test_an_image_gets_all_of_it(scale):
    assert measure_share("lite", 0, False, scale) == 1


def test_the_faithful_model_gives_a_sharp_video_all_of_it():
    assert measure_share("lite-faithful", 0, True) == 1


def test_in_a_video_it_fades_below_x4():
    double, triple, eightfold = (measure_share("lite", 1, True, scale) for scale in (2, 3, 8))
    assert 0 < double < triple < eightfold == 1


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("temporal", ["off", "pixel"])
def test_a_frame_counts_as_video_with_and_without_multi_frame_upscaling(temporal, monkeypatch):
    image = sample_image(0, 32, 48)
    model = load_upscaler("lite", UpscaleOptions(denoise=0.1, deblur=0, dehalo=0, deblock=0.2))
    video = VideoOptions(temporal=temporal)
    (usual,) = upscale_frames([image], model=model, video=video)
    monkeypatch.setattr(cascade_module, "SHARP_SHARE", 1)
    (whole,) = upscale_frames([image], model=model, video=video)
    assert np.abs(whole.astype(int) - usual).mean() > 0.1
