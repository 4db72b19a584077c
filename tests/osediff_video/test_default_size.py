"""The default size is the largest that 4K players take."""

import math
import random
from fractions import Fraction
from pathlib import Path
from types import SimpleNamespace

import pytest

from osediff_video import VideoOptions
from osediff_video.planning import default_size


@pytest.fixture
def fit(monkeypatch):
    def fit(width, height, rate=25, most=4.0, interlaced=False, **options):
        info = SimpleNamespace(width=width, height=height, frame_rate=Fraction(rate), interlaced=interlaced)
        monkeypatch.setattr(default_size, "read_info", lambda *_: info)
        return default_size.fit_factor(Path("a.mp4"), most, VideoOptions(**options))

    return fit


@pytest.mark.parametrize(
    ("width", "height", "rate", "factor"),
    [
        (720, 576, 50, 4), (960, 720, 25, 3), (1024, 768, 25, 3), (1080, 1350, 30, 2), (1280, 720, 60, 3),
        (1920, 1080, 60, 2), (2048, 1080, 60, 2), (1024, 576, 50, 4), (1024, 576, 60, 3), (1280, 720, 120, 2),
        (2560, 1440, 60, 1.5), (1080, 2340, 30, 1.64), (1920, 1440, 30, 1.5), (1920, 1080, 120, 1.45),
        (3840, 1600, 24, 1), (3840, 2160, 120, 1), (7680, 4320, 30, 1),
    ],
)  # fmt: skip
def test_the_factor_follows_sides_area_and_rate(fit, width, height, rate, factor):
    assert fit(width, height, rate) == factor


def test_the_rate_is_that_of_the_result(fit):
    assert fit(1280, 720, 30, interpolate="120") == fit(1280, 720, 60, deinterlace="fields") == 2
    assert fit(1280, 720, 30, slow_motion="4") == 3
    assert fit(1024, 576, 30, interlaced=True) == 3
    assert fit(1024, 576, 30, interlaced=True, deinterlace="on") == 4


def test_any_upscaled_result_is_within_level_5_2_and_the_models_factor(fit):
    draw = random.Random(0)
    for _ in range(500):
        size = draw.randint(16, 4400), draw.randint(16, 2600)
        rate = draw.choice([15, 25, 60, 120, 240])
        most = draw.choice([1.0, 2.0, 2.5, 4.0])
        factor = fit(*size, rate, most)
        sides = [round(side * factor) for side in size]
        blocks = math.prod(math.ceil(side / 16) for side in sides)
        assert 1 <= factor <= most
        assert factor == 1 or (max(sides) <= 4096 and blocks <= 36864 and blocks * rate <= 2_073_600)
