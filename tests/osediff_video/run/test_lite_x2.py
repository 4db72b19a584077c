"""The shipped compact models: when they are chosen. tests/guards checks their quality."""

import av
import cv2
import numpy as np
import pytest

from osediff_video import UpscaleOptions, VideoOptions, load_upscaler, upscale, upscale_frames
from osediff_video.metrics.vmaf import Vmaf
from tests.guards.test_video import HEIGHT, WIDTH, filmed
from tests.support.tiny_compact import pan, write_clip

pytestmark = pytest.mark.integration


def model_of(result):
    with av.open(str(result.target)) as container:
        (comment,) = (value for key, value in container.metadata.items() if key.lower() == "comment")
    return next(word for word in comment.replace(",", " ").split() if word.startswith("lite"))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("asked", "expected"),
    [
        ({"scale": 1}, "lite-x2"),
        ({"scale": 3}, "lite-x2"),
        ({"scale": 4}, "lite"),
        ({"video": VideoOptions(size="36x24")}, "lite-x2"),
        ({"options": UpscaleOptions(2), "video": VideoOptions(size="96x64")}, "lite"),
        ({"scale": 2, "video": VideoOptions(temporal="latent")}, "lite"),
        ({"options": UpscaleOptions(2, fast=True)}, "lite"),
        ({"scale": 2, "model": "auto-faithful"}, "lite-x2-faithful"),
        ({"scale": 4, "model": "auto-faithful"}, "lite-faithful"),
        ({"scale": 2, "model": "lite"}, "lite"),
    ],
    ids=str,
)
def test_the_factor_and_the_options_choose_the_model(tmp_path, asked, expected):
    assert model_of(upscale(write_clip(tmp_path / "in.mkv", pan(2, 16, 24)), **asked)) == expected


def test_a_loaded_automatic_model_serves_every_factor():
    upscaler, image = load_upscaler("auto", UpscaleOptions(2)), pan(1, 16, 16)
    assert upscaler.kernel == load_upscaler("lite-x2").kernel, "workers report it before a job resumes"
    for name, side in (("lite-x2", 32), ("lite", 64)):
        assert np.array_equal(upscaler(image, (side, side))[0], load_upscaler(name)(image, (side, side))[0])


@pytest.mark.slow
def test_vmaf_falls_with_blur_and_is_left_out_for_tiny_frames():
    def vmaf(sigma, side=HEIGHT):
        scores = Vmaf()
        for image in filmed(3, 2):
            luma = np.ascontiguousarray(image[:side, :, 1])
            scores.add(cv2.GaussianBlur(luma, (0, 0), sigma), luma)
        return scores.means().get("vmaf")

    assert vmaf(0.1) > 95 > vmaf(1) > vmaf(2) > 0 and vmaf(1, side=16) is None


@pytest.mark.slow
def test_the_temporal_strength_sets_how_much_noise_flickers():
    noise = np.random.default_rng(0).normal(0, 3, (8, HEIGHT, WIDTH, 1))
    images, changes = list((filmed(1, 0)[0] + noise).clip(0, 255).astype(np.uint8)), []
    for strength in (0.2, 0.7, 0.95):
        made = list(upscale_frames(images, model="lite-x2", video=VideoOptions(temporal_strength=strength)))
        changes.append(np.abs(np.diff(np.stack(made).astype(int), axis=0)).mean())
    assert changes[0] > changes[1] > changes[2]
