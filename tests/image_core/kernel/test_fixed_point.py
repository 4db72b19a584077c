"""Convolutions in 16-bit integers: close to those in floats, never overflowing, and the same on every x86 CPU."""

import numpy as np
import pytest

from image_core.kernel.binding import LARGEST_INPUT, Binding, fixed_point
from image_core.kernel.choice import has_int16
from osediff_video import UpscaleOptions, load_upscaler
from tests.support.kernels import HERE
from tests.support.media_files import sample_image

pytestmark = pytest.mark.skipif(not HERE, reason="no library was built for this CPU")


def convolved(binding, image, weights):
    output, bias = np.empty((*image.shape[:2], len(weights)), np.float32), np.zeros(len(weights), np.float32)
    binding.convolve_array(image, binding.pack_weights(weights), bias, output, residual=False)
    return output


def random_layer(inputs, outputs, size=(14, 50)):
    draw = np.random.default_rng(inputs + outputs)
    return draw.standard_normal((*size, inputs), np.float32), draw.standard_normal((outputs, inputs, 3, 3), np.float32)


@pytest.mark.integration
@pytest.mark.parametrize("kind", HERE)
@pytest.mark.parametrize(
    "channels", [(16, 16), (16, 112), (32, 48), (48, 32), (48, 48), (64, 64), (80, 64), (128, 128)]
)
@pytest.mark.parametrize(("size", "gain"), [((1, 1), 1), ((7, 13), 1e-6), ((14, 50), 1e6)])
def test_the_error_is_small_at_any_scale(kind, channels, size, gain):
    binding, (image, weights) = Binding(HERE[kind]), random_layer(*channels, size)
    exact, rounded = (convolved(one, gain * image, weights) for one in (binding, binding.with_int16()))
    assert 0 < np.std(rounded - exact) < 0.01 * np.std(exact)


def test_threads_and_instruction_sets_change_no_bit():
    results = []
    for threads, kind in enumerate([kind for kind in 2 * list(HERE) if kind != "plain"], 1):
        binding = Binding(HERE[kind]).with_int16()
        binding.threads = lambda threads=threads: threads
        results.append(convolved(binding, *random_layer(48, 48)))
    assert all(np.array_equal(result, results[0]) for result in results)


@pytest.mark.parametrize("inputs", [16, 64, 1024])
def test_no_sum_can_overflow(inputs):
    panel = np.ones((inputs, 16), np.float32)
    panel[1:, 0], panel[:, 1] = 0, 0
    integers = fixed_point(panel)[0].view(np.int16).reshape(-1, 16, 2).astype(np.int64)
    assert integers.min() == 0 and 2**30 > integers[:, 0].sum() > 32000
    assert LARGEST_INPUT * integers.sum((0, 2)).max() < 2**31


@pytest.mark.parametrize("kind", HERE)
def test_zeros_stay_zeros_and_nan_stays_nan(kind):
    binding, (image, weights) = Binding(HERE[kind]).with_int16(), random_layer(16, 16)
    assert not convolved(binding, 0 * image, weights).any()
    image[3, 3, 5] = np.nan
    assert np.isnan(convolved(binding, image, weights)[3, 3]).all()


@pytest.mark.skipif(not has_int16(), reason="this CPU computes in floats")
@pytest.mark.parametrize("denoise", [0, 0.5])
def test_it_is_the_default_and_within_a_code_value_of_fp32(denoise):
    said, options, image = [], UpscaleOptions(2, denoise=denoise), sample_image(0, 48, 64)
    default, floats = (
        load_upscaler("lite-x2", options, device="cpu", precision=precision, report=said.append)([image])[0]
        for precision in ("auto", "fp32")
    )
    assert ["int16" in line for line in said if line.startswith("model")] == [True, False]
    assert np.abs(default.astype(int) - floats).max() <= 1
