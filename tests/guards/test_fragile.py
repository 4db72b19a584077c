"""The networks of lite-x2, without the fidelity guard, keep dither, rain and stars, and grow no pattern."""

import cv2
import numpy as np
import pytest

from image_core.options.controls import Controls
from osediff_video import Encoding, UpscaleOptions, VideoOptions, upscale
from tests.guards.conftest import bundled
from tests.support.bounds import check_bound
from tests.support.media_files import read
from tests.support.tiny_compact import write_clip

pytestmark = pytest.mark.integration

SIDE, NOISY = 64, Controls(denoise=0.4, deblock=0.2)


def doubled(folder, greys, controls):
    """Return RGB in 8-bit code values."""
    frames = [np.dstack([np.rint(grey).astype(np.uint8)] * 3) for grey in greys]
    model = bundled("lite-x2").upscaler.with_options(UpscaleOptions(2, **controls._asdict()))
    video = VideoOptions(guard=False, deinterlace="off", cuts="off")
    done = upscale(write_clip(folder / "in.mkv", frames, rate=25), model=model, video=video, encoding=Encoding("ffv1"))
    return np.array([255 * frame.values for frame in read(done.target)])


@pytest.mark.slow
@pytest.mark.parametrize("speed", [0, 1])
@pytest.mark.parametrize("controls", [Controls(), Controls(0.3, 0, 0.7, 0.4)], ids=["clean", "restoration"])
def test_a_checkerboard_gets_no_stripes_colours_or_ghosts(tmp_path, controls, speed):
    greys = np.random.default_rng(0).normal(110, 0.5, (40, SIDE, SIDE))  # equal frames would only be repeated
    for time, grey in enumerate(greys):
        grey[:32] += 70 * ((np.indices((32, SIDE)).sum(0) + speed * time) % 2) - 25
    result = doubled(tmp_path, greys, controls)
    board, beside = result[:, 8:56, 16:-16], result[:, 72:]
    assert max(board.mean(axis).std(1).max() for axis in (1, 2)) < 4
    assert np.ptp(board, axis=-1).mean() < 3 and np.abs(beside - 110).max() < 6
    assert 17 < board[-1].std() < 35  # between interpolation and square pixels


@pytest.mark.slow
@pytest.mark.parametrize(("kind", "ceiling"), [("rain", 0.48), ("stars", 0.87)])
def test_faint_content_stays_and_the_noise_goes(tmp_path, request, kind, ceiling):
    """A known failure: the network loses more than 40 % of the contrast, and relies on the guard."""
    rng, content = np.random.default_rng(1), np.zeros((14, SIDE, SIDE), np.float32)
    for frame in content:
        if kind == "stars":
            frame[7::12, 6::13] = 70
        for left, top in rng.integers(SIDE, size=(8 * (kind == "rain"), 2)).tolist():
            cv2.line(frame, (left, top), (left - 3, top + 11), 40)
        frame[:] = cv2.GaussianBlur(frame, (0, 0), 0.7)
    result = doubled(tmp_path, rng.normal(60 + content, 4), NOISY)
    shown, content = result[8:].reshape(-1, SIDE, 2, SIDE, 2, 3).mean((2, 4, 5)) - 60, content[8:]
    check_bound(request, 1 - (shown * content).sum() / (content**2).sum(), 0.4, ceiling)
    assert shown[content == 0].std() < 1
