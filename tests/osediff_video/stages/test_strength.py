"""With the cascades, `--strength` is one dial from a plain resize to the whole result."""

import numpy as np
import pytest

from image_core.images import resize_bicubic
from osediff_video import Encoding, UpscaleOptions, VideoOptions, upscale, upscale_frames, upscale_image
from tests.support.media_files import read
from tests.support.tiny_compact import pan, write_clip

FRAMES = pan(3, 24, 32)
each_cascade = pytest.mark.parametrize("model", ["lite", "lite-faithful"])


def check_dial(run, plain):
    least, half, whole = (np.float32(run(UpscaleOptions(strength=value, deblur=0.5))) for value in (0, 0.5, 1))
    assert np.abs(least - plain).max() <= 1 < np.abs(whole - plain).mean()
    assert np.abs(half - (least + whole) / 2).max() <= 1


@each_cascade
def test_an_image(model):
    check_dial(
        lambda options: upscale_image(FRAMES[0], model=model, options=options), resize_bicubic(FRAMES[0], 96, 128)
    )


@pytest.mark.integration
@each_cascade
def test_a_video(model, tmp_path):
    source = write_clip(tmp_path / "in.mkv", FRAMES)

    def run(options, model=model):
        how = {"encoding": Encoding("ffv1"), "video": VideoOptions(grain=0), "overwrite": True}
        result = upscale(source, tmp_path / "out.mkv", model=model, scale=4, options=options, **how)
        return [frame.planes.y for frame in read(result.target)]

    check_dial(run, run(None, "none"))


@pytest.mark.integration
def test_frames_in_rgb_at_0_are_resized():
    least = list(upscale_frames(FRAMES, model="lite", options=UpscaleOptions(strength=0), video=VideoOptions(grain=0)))
    assert np.abs(np.float32(least) - list(upscale_frames(FRAMES, model="none", scale=4))).max() <= 1
