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


def test_every_grey_stays(tmp_path):
    grey = [frame[..., :1].repeat(3, 2) for frame in COLORFUL]
    assert np.array_equal(convert(grey, tmp_path), grey)


def test_many_colours_are_right_on_average(tmp_path):
    for made, source in zip(convert(COLORFUL, tmp_path), COLORFUL, strict=True):
        assert np.abs(cv2.blur(made - source, (5, 5))).mean() < 2
