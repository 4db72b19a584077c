"""Rounding to 8 bits keeps a gradient's mean, and adds nothing to flat or busy areas."""

import cv2
import numpy as np
import pytest

from osediff_video import Encoding, UpscaleOptions, upscale
from osediff_video.media.writing.dither import dithered, with_pattern
from osediff_video.types import ColorTags, Planes
from osediff_video.types.color import BT709
from tests.support.media_files import read
from tests.support.tiny_compact import write_clip


def rounded(luma):
    neutral = np.full_like(luma[::2, ::2], 128 << 8, np.uint16)
    color = ColorTags(BT709, BT709, BT709, full_range=False)
    planes = dithered(Planes((256 * luma).round().astype(np.uint16), neutral, neutral, 16, color))
    assert (planes.u == 128).all()
    return planes.y


@pytest.mark.parametrize("slope", [0.03, 0.1])
def test_a_gradient_has_no_bands(slope):
    luma = 40 + slope * np.indices((67, 131))[1]
    with_dither, without = (cv2.blur(one - luma, (8, 8))[8:-8, 8:-8].std() for one in (rounded(luma), luma.round()))
    assert with_dither < 0.6 * without


def test_bars_and_texture_are_only_rounded():
    luma = np.random.default_rng(0).integers(30, 200, (96, 96)) + 0.3
    luma[:30] = 16.3
    assert np.array_equal(rounded(luma), luma.round())


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("scale", [2, 4])
def test_a_denoised_sky_is_dithered(tmp_path, scale):
    sky = 60 + 0.12 * np.indices((4, 48, 64, 3))[2] + np.random.default_rng(0).normal(0, 3, (4, 48, 64, 1))
    source = write_clip(tmp_path / "in.mkv", list(sky.round().astype(np.uint8)), rate=25)

    def luma(pix_fmt):
        options, encoding = UpscaleOptions(scale, denoise=0.5), Encoding("ffv1", pix_fmt=pix_fmt)
        return read(upscale(source, tmp_path / f"{pix_fmt}.mkv", options=options, encoding=encoding).target)[
            -1
        ].planes.y

    exact = luma("yuv420p16le") / 256
    with_dither, without = (cv2.blur(one - exact, (8, 8)).std() for one in (luma("yuv420p"), exact.round()))
    assert with_dither < 0.6 * without


def test_black_in_a_gradient_stays_black():
    plane = np.tile((16 * np.arange(-68, 60)).clip(0).astype(np.uint16), (64, 1))
    assert with_pattern(plane, cv2.resize(plane, (16, 8))).compute(16)[plane == 0].max() < 128
