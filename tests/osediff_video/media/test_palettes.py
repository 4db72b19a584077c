"""A GIF keeps few colours exactly, and the local means of many."""

import av
import cv2
import numpy as np
import pytest

from osediff_video import upscale
from tests.support.tiny_compact import pan, write_clip

pytestmark = pytest.mark.integration

COLORFUL = pan(3, 160, 240)


def convert(frames, folder):
    result = upscale(write_clip(folder / "in.mkv", frames, "bgr0"), folder / "out.gif", model="none", scale=1)
    with av.open(str(result.target)) as container:
        return np.float32([frame.to_ndarray(format="rgb24") for frame in container.decode(video=0)])


@pytest.mark.slow
def test_every_grey_stays(tmp_path):
    grey = [frame[..., :1].repeat(3, 2) for frame in COLORFUL]
    assert np.array_equal(convert(grey, tmp_path), grey)


def test_many_colours_are_as_right_on_average_as_with_exact_matching(tmp_path, monkeypatch):
    def measure_error(folder):
        folder.mkdir()
        return np.mean([np.abs(cv2.blur(error, (5, 5))) for error in convert(COLORFUL, folder) - COLORFUL])

    quick = measure_error(tmp_path / "quick")
    monkeypatch.setattr("osediff_video.media.writing.palettes.MANY_COLORS", 1 << 20)
    exact = measure_error(tmp_path / "exact")
    assert quick != exact and quick < 1.05 * exact


@pytest.mark.slow
def test_thin_lines_of_large_graphics_keep_their_colours(tmp_path):
    frame = np.full((720, 1280, 3), 255, np.uint8)
    frame[:, 100:103] = 255 * np.eye(3, dtype=np.uint8)
    assert np.array_equal(convert([frame] * 2, tmp_path), [frame] * 2)
