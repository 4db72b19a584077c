"""A scratch that has left the source leaves the result in the same frame, through the recurrence and the blend."""

import av
import cv2
import numpy as np
import pytest

from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale
from tests.support.bounds import check_bound
from tests.support.media_files import write_video

pytestmark = pytest.mark.integration

KNOWN_FAILURES = {("lite", -18): 0.062}
"""The ceiling of a ghost, as a share of its scratch. The restoration leaves this one, with or without the generator."""


@pytest.mark.slow
@pytest.mark.parametrize(("model", "scale", "fuse"), [("lite-x2", 2, None), ("lite-x2", 2, False), ("lite", 4, None)])
@pytest.mark.parametrize(("contrast", "turns"), [(30, 0), (-18, 1)])
def test_a_scratch_in_grain_leaves_no_ghost(tmp_path, request, model, scale, fuse, contrast, turns):
    rng, images = np.random.default_rng(0), []
    for number in range(9):
        grey = 110 + cv2.GaussianBlur(rng.normal(0, 14, (64, 64)), (0, 0), 2)
        grey[:, 31] += contrast * (number in (3, 4, 5))
        images.append(np.dstack(3 * [np.rot90(grey, turns)]).round().astype(np.uint8, order="C"))
    source = write_video(tmp_path / "in.mkv", list(range(0, 360, 40)), images=images, codec="ffv1", size=(64, 64))
    upscaler = load_upscaler(model, UpscaleOptions(scale, denoise=0.2, deblock=0.4, dehalo=0, deblur=0.3))
    video = VideoOptions(grain=0, fuse=fuse, deinterlace="off")
    with av.open(upscale(source, model=upscaler, video=video, encoding=Encoding("ffv1")).target) as container:
        results = [np.rot90(one.to_ndarray(format="gray"), -turns) / 1 for one in container.decode(video=0)]
    lines = [
        np.abs(one - cv2.blur(one, (2 * scale + 1, 1)))[:, 27 * scale : 36 * scale].max(1).mean() for one in results
    ]
    assert lines[5] > 0.4 * abs(contrast)
    check_bound(request, (max(lines[6:]) - lines[2]) / lines[5], 0.05, KNOWN_FAILURES.get((model, contrast)))
