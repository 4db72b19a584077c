"""The few whole jobs of the quick suite."""

from pathlib import Path

import numpy as np
import pytest

from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale
from tests.support.media_files import read, read_times

pytestmark = pytest.mark.smoke

CLIP = Path(__file__).parents[1] / "samples" / "clip.mp4"
PART = VideoOptions(end_s=0.2, crop="64x48+16+16")


@pytest.mark.parametrize("scale", [2, 4])
def test_the_default_upscales_a_video_and_knows_its_result_again(tmp_path, scale):
    made, plain = (
        upscale(CLIP, tmp_path / f"{model}.mkv", model=model, scale=scale, video=PART, encoding=Encoding("ffv1"))
        for model in ("auto", "none")
    )
    assert made.verification.ok and read_times(made.target) == read_times(plain.target)
    ours, lanczos = (np.float32([frame.image for frame in read(one.target)]) for one in (made, plain))
    assert ours.shape[1:3] == (48 * scale, 64 * scale) and 0.2 < np.abs(ours - lanczos).mean() < 0.3 * lanczos.std()
    assert upscale(CLIP, made.target, scale=scale, video=PART, encoding=Encoding("ffv1")).already_finished


@pytest.mark.parametrize("scale", [2, 4])
def test_the_default_upscales_an_image(scale):
    image = read(CLIP)[0].image[:48, :64]
    (result,) = load_upscaler("auto", UpscaleOptions(scale))([image])
    assert np.abs(result.reshape(48, scale, 64, scale, 3).mean((1, 3)) - image).mean() < 5
