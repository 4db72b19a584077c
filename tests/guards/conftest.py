"""Run each guard with every bundled model, at its own scale, in float32 on the CPU."""

from dataclasses import dataclass
from functools import cache

import pytest

from image_core.models.catalogue import EMBEDDED
from osediff_video import Upscaler, load_upscaler

KNOWN_FAILURES = {
    "test_no_grid[lite-x2-face]": "0.027, bound 0.008",
    "test_no_grid[lite-x2-faithful-face]": "0.023, bound 0.008",
    "test_no_grid[lite-x2-fast-face]": "0.014, bound 0.008",
    "test_a_portrait[lite-x2]": "grid 0.033, bound 0.013",
    "test_a_portrait[lite-x2-faithful]": "grid 0.024, bound 0.013",
    "test_a_portrait[lite-x2-fast]": "grid 0.016, bound 0.013",
    "test_no_grid_in_noise[lite-x2-weak]": "0.032, bound 0.014",
    "test_no_grid_in_noise[lite-x2-full]": "0.041, bound 0.029",
    "test_no_grid_in_noise[lite-x2-faithful-weak]": "0.057, bound 0.014",
    "test_no_grid_in_noise[lite-x2-fast-weak]": "0.025, bound 0.014",
    "test_flat_grey_stays_flat[lite-x2-border]": "2 code values",
    "test_flat_grey_stays_flat[lite-x2-faithful-border]": "2 code values",
    "test_flat_grey_stays_flat[lite-x2-fast-border]": "2 code values",
    "test_degraded_frames_are_no_worse_than_bicubic[lite-x2-faithful-grain]": "SSIM 0.792, bicubic 0.813",
    "test_degraded_frames_are_no_worse_than_bicubic[lite-x2-fast-grain]": "SSIM 0.7933, bicubic 0.8133",
    "test_denoise_0_keeps_grain[0]": "0.64 of the grain stays, bound 0.7",
    "test_fine_texture_is_not_noise[water]": "0.88 of Lanczos's contrast, bound 0.95",
    "test_black_bars_stay_black[lite-x2-fast]": "5.2 code values",
    "test_a_still_shot_does_not_drift[lite-500]": "0.34 dB, bound 0.3",
}
"""Where today's weights miss a bound, and by how much. docs/results.md lists them under Limits. Never widen a bound."""


@dataclass
class Model:
    upscaler: Upscaler
    scale: int

    def __call__(self, low):
        return self.upscaler([low])[0]


@cache
def bundled(name):
    upscaler = load_upscaler(name, device="cpu", precision="fp32")
    return Model(upscaler, round(upscaler.options.scale))


@pytest.fixture
def known_failure(request):
    if reason := KNOWN_FAILURES.get(request.node.name):
        request.applymarker(pytest.mark.xfail(strict=True, raises=AssertionError, reason=reason))


@pytest.fixture(params=sorted(path.name for path in EMBEDDED.iterdir()))
def model(request, known_failure):  # noqa: ARG001
    return bundled(request.param)
