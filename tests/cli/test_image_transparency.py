"""Transparency goes through the model, and a huge result is announced."""

import cv2
import numpy as np
import pytest

from benchmarks.transparency import draw_logo, measure_gain, upscale_rgba
from cli.jobs.image_size import list_size_warnings
from image_core.images import resize_bicubic
from osediff_video import load_upscaler
from osediff_video.images.alpha import upscale_alpha


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("scale", [2, 4])
def test_a_logo_gets_sharp_without_a_fringe(scale):
    model = load_upscaler(any_factor=True)
    logo = draw_logo(10)
    assert measure_gain(model, logo, scale) > 3
    result = np.array(upscale_rgba(model, logo.reduce(scale), scale))
    near = cv2.dilate(np.array(logo)[..., 3], np.ones((2 * scale + 1,) * 2))
    assert result[near == 0, 3].max() <= 8


@pytest.mark.integration
@pytest.mark.parametrize("unit", [np.uint8(1), np.uint16(257)])
def test_a_shadow_stays_soft_beside_an_outline(unit):
    alpha = np.zeros((64, 96), np.uint8)
    alpha[20:50, 20:80] = 140
    alpha = cv2.GaussianBlur(alpha, (0, 0), 3)
    alpha[10:40, 10:40] = 255
    result = upscale_alpha(load_upscaler("lite-x2"), alpha * unit, (128, 192)) / unit
    assert np.abs(result - resize_bicubic(alpha, 128, 192))[:, 90:].max() <= 1
    assert (result[24:76, 24:76] == 255).all()


def test_only_a_huge_result_of_a_scale_factor_gets_a_warning():
    (warning,) = list_size_warnings((3000, 4000), (12000, 16000), None)
    assert "192 megapixels" in warning
    assert "--size auto gives 4000x3000" in warning
    assert not list_size_warnings((3000, 4000), (12000, 16000), "12000")
    assert not list_size_warnings((600, 800), (2400, 3200), None)
    assert not list_size_warnings((8000, 8000), (8000, 8000), None)
