"""Samples with a soft start have a soft ground truth, and nothing but their softness tells them from the others."""

import numpy as np
import pytest

from image_core.images import resize_bicubic
from tests.guards import material
from train.data.shots.footage import blurred
from train.data.shots.softness import BLURS_PX, USUAL_BLUR_PX, defocus_pair, fit_blur, reachable

HIGH = material.scene()[None, :128, :128]


@pytest.mark.parametrize("sigma", BLURS_PX)
def test_the_blur_of_a_start_is_found(sigma):
    assert fit_blur(blurred(HIGH, sigma), HIGH) == sigma


def test_the_ground_truth_is_softer_the_softer_its_start_and_always_sharper_than_it():
    def sharpness(frames):
        return np.abs(np.diff(frames.astype(float), axis=2)).mean()

    starts = [blurred(HIGH, sigma) for sigma in BLURS_PX if sigma > USUAL_BLUR_PX]
    truths = [sharpness(reachable(start, HIGH)) for start in starts]
    assert np.array_equal(reachable(blurred(HIGH, 1.5), HIGH), HIGH)
    assert (np.diff([sharpness(HIGH), *truths]) < 0).all()
    assert all(truth > sharpness(start) for truth, start in zip(truths, starts, strict=True))


def test_a_defocused_start_has_the_traces_of_upsampling_as_real_ones_do():
    sigma = 1.2  # with much more, the traces are smaller than the rounding

    def trace(frames):
        """Bicubic doubling mirrors the third derivative into a pattern that alternates from column to column."""
        green = frames[0, ..., 1].astype(float)
        alternation = np.diff(green, 6) * (-1) ** np.arange(122)
        third = np.diff(green[:, ::2] + green[:, 1::2], 3)
        return abs(np.corrcoef(alternation[:, ::2].ravel(), third.ravel())[0, 1])

    start = resize_bicubic(resize_bicubic(HIGH[0], 64, 64), 128, 128)[None]
    soft, high = defocus_pair(start, HIGH, sigma)
    assert trace(soft) > 3 * trace(blurred(start, sigma))
    assert np.abs(soft.astype(int) - blurred(start, sigma)).mean() < 0.7
    assert np.array_equal(high, blurred(HIGH, sigma))
