"""A comparison looks the same whether it is composed in YUV or in RGB."""

from dataclasses import replace

import numpy as np
import pytest

from osediff_video.sources.comparison import compose, compose_planes
from osediff_video.types import Planes
from tests.support.media_files import TAGGED


def draw_ramp(height, width, color, bit_depth):
    rows, columns = np.mgrid[0 : 1 : height * 1j, 0 : 1 : width * 1j]
    return Planes.from_rgb(np.uint8(40 + 170 * np.dstack([rows, columns, 1 - rows])), bit_depth, color)


@pytest.mark.parametrize("layout", ["side", "split", "wipe"])
def test_planes_of_another_size_matrix_and_depth(layout):
    first = draw_ramp(46, 60, replace(TAGGED, matrix=6, full_range=True), 8)
    second = draw_ramp(90, 120, TAGGED, 10)
    made = compose_planes(first, second, layout, 1.0, 8)
    expected = compose(first.rgb, second.rgb, layout, 1.0)
    errors = np.delete(np.float32(made.rgb) - expected, np.s_[56:64], 1)  # the line is wider in chroma
    assert np.abs(errors).mean() < 1.5
    assert np.abs(errors.mean((0, 1))).max() < 0.75
    assert (made.y[:, 59:61] == 235).all() == (layout != "side")
