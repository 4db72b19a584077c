"""Run each guard with every bundled model, at its own scale, in float32 on the CPU."""

from dataclasses import dataclass
from functools import cache, partial

import pytest

from image_core.models.catalogue import EMBEDDED
from osediff_video import Upscaler, load_upscaler
from tests.support.bounds import check_bound

KNOWN_FAILURES = {
    "test_closer_than_bicubic[lite-face-psnr]": 0.055,
    "test_closer_than_bicubic[lite-text-ssim]": 5e-6,  # small text is only resized
    "test_no_grid[lite-x2-face]": 0.03,
    "test_no_grid[lite-x2-faithful-face]": 0.026,
    "test_no_grid[lite-x2-fast-face]": 0.016,
    "test_a_portrait[lite-x2]": 0.036,
    "test_a_portrait[lite-x2-faithful]": 0.0265,
    "test_a_portrait[lite-x2-fast]": 0.018,
    "test_no_grid_in_noise[lite-x2-weak]": 0.064,
    "test_no_grid_in_noise[lite-x2-fast-weak]": 0.0275,
    "test_flat_grey_stays_flat[lite-x2-border]": 2,
    "test_flat_grey_stays_flat[lite-x2-faithful-border]": 2,
    "test_flat_grey_stays_flat[lite-x2-fast-border]": 2,
    "test_degraded_frames_are_no_worse_than_bicubic[lite-x2-fast-grain]": 0.022,
    "test_denoise_0_keeps_grain[0]": 0.4,
    "test_black_bars_stay_black[lite-x2-fast]": 5.6,
    "test_no_grid_in_noise[lite-x2-small-weak]": 0.06,
    "test_no_grid_in_noise[lite-x2-small-full]": 0.05,
    # these run the network of lite-x2-fast
    "test_no_grid[lite-x2-small-face]": 0.016,
    "test_a_portrait[lite-x2-small]": 0.018,
    "test_flat_grey_stays_flat[lite-x2-small-border]": 2,
    "test_black_bars_stay_black[lite-x2-small]": 5.6,
}
"""Where today's weights miss a bound: the ceiling of the value, about a tenth above it. `pytest -rx` prints both.

docs/results.md lists them under Limits. Never widen a bound or raise a ceiling.
"""


@dataclass(eq=False)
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
def below(request):
    """Return what asserts that a value is below a bound, or for a known failure below its ceiling."""
    return partial(check_bound, request, ceiling=KNOWN_FAILURES.get(request.node.name))


@pytest.fixture(params=sorted(path.name for path in EMBEDDED.iterdir()))
def model(request):
    return bundled(request.param)
