"""The optical flow of the x2 models finds known motion, at any size, with the same bits on every CPU."""

import cv2
import numpy as np
import pytest

from image_core.kernel.binding import Binding
from osediff_video.flow import estimate as module
from osediff_video.flow.estimate import estimate_flow, halve_luma
from tests.support.kernels import HERE


def texture(height=270, width=480, seed=0):
    noise = np.random.default_rng(seed).standard_normal((height, width)).astype(np.float32)
    return 128 + sum(25 * sigma * cv2.GaussianBlur(noise, (0, 0), sigma) for sigma in (2, 6, 18))


def moved(image, right, down):
    shift, size = np.array([[1, 0, right], [0, 1, down]], float), image.shape[1::-1]
    return cv2.warpAffine(image, shift, size, flags=cv2.INTER_LANCZOS4, borderMode=cv2.BORDER_REFLECT)


@pytest.mark.parametrize("with_kernel", [True, False])
@pytest.mark.parametrize("shift", [(0, 0), (0.5, -0.25), (-7.25, 3), (30, 12.5)])
def test_a_shift_is_found_despite_a_change_of_brightness(monkeypatch, with_kernel, shift):
    if not with_kernel:
        monkeypatch.setattr(module, "shared_binding", lambda: None)
    flow = estimate_flow(halve_luma(moved(texture(), *shift) + 6), halve_luma(texture()))
    errors = np.hypot(*(flow[:, 20:-20, 20:-20] + np.reshape(shift, (2, 1, 1)) / 2))
    assert np.median(errors) < 0.06 and np.percentile(errors, 95) < 0.3


def test_an_object_and_its_background_have_their_own_motion():
    before, after, figure = texture(), texture(), texture(100, 100, seed=1)
    before[80:180, 200:300], after[80:180, 210:310] = figure, figure
    right = estimate_flow(halve_luma(after), halve_luma(before))[0]
    assert np.abs(right[50:80, 115:145] + 5).max() < 0.3 and np.abs(right[:, :80]).max() < 0.1


def test_the_flow_follows_noise_no_more_than_that_of_opencv():
    noise = np.random.default_rng(1).normal(0, 8, (2, 270, 480))
    images = [halve_luma((96 + texture() / 4 + one).astype(np.float32)) for one in noise]
    assert np.hypot(*estimate_flow(*images)).mean() < np.hypot(*module.estimate_with_opencv(*images)).mean()


@pytest.mark.parametrize("size", [(1, 1), (2, 700), (700, 2), (48, 48), (49, 53), (131, 77)])
def test_unrelated_and_flat_images_of_any_size_give_numbers(size):
    first, second = np.random.default_rng(0).integers(0, 256, (2, *size), np.uint8)
    flow = estimate_flow(first, second)
    assert flow.shape == (2, *size) and np.isfinite(flow).all()
    assert not estimate_flow(0 * first, 0 * first + 9).any()


def test_the_instruction_set_changes_no_bit(monkeypatch):
    images, flows = (halve_luma(moved(texture(), 3.3, 1)), halve_luma(texture())), {}
    for kind, kernel in HERE.items():
        monkeypatch.setattr(module, "shared_binding", lambda kernel=kernel: Binding(kernel))
        flows[kind] = estimate_flow(*images)
    fused = [flow for kind, flow in flows.items() if kind != "plain"]
    assert all(np.array_equal(flow, fused[0]) for flow in fused)
    assert all(np.median(np.abs(flow - other)) < 0.01 for flow in fused for other in flows.values())
