"""A job that was stopped ends as one that was not, whatever its stages and settings."""

from collections.abc import Callable
from fractions import Fraction
from functools import partial
from typing import NamedTuple

import numpy as np
import pytest

from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler
from tests.osediff_video.stages.test_reuse import SCENES, source_of
from tests.support.jobs import upscale_video
from tests.support.media_files import read
from tests.support.tiny_compact import pan, write_clip, write_model
from tests.support.tiny_lite import random_generator, upscaler

pytestmark = pytest.mark.integration

SEGMENT_FRAMES = 24
ENCODINGS = {"ffv1": Encoding("ffv1"), "x264": Encoding("x264", crf=0, pix_fmt="yuv444p")}
"""Both are lossless: a lossy encoder gives other bits for small frames each time."""


def write_noise(path, repeats=False):
    """Write noise that moves, with a cut, and with each picture twice if asked."""
    texture = np.random.default_rng(0).integers(0, 256, (64, 300, 3), dtype=np.uint8)
    images = [texture[8:32, n : n + 32] if n < 30 else 255 - texture[30:54, n : n + 32] for n in range(34)]
    if repeats:
        images[11:] = [images[(n - 1) // 2 * 2 + 1] for n in range(11, 34)]  # one pair spans the segments
    return write_clip(path, images, "bgr0")


def write_long_still(path):
    """Write a still that lasts longer than what is remembered, and in which the last segment begins."""
    images = [np.random.default_rng(n // 3).integers(0, 255, (24, 32, 3), np.uint8) for n in range(87)]
    images[39:79] = [images[39]] * 40
    return write_clip(path, images, "bgr0")


SOURCES = {
    "noise": write_noise,
    "repeats": partial(write_noise, repeats=True),
    "still": write_long_still,
    "pan": lambda path: write_clip(path, pan(30, 16, 24)),
    "threes": lambda path: source_of(SCENES["threes"][0], path.with_suffix(".mp4"), 32, rate=5),
    "pointer": lambda path: source_of(SCENES["pointer"][0], path.with_suffix(".mp4"), 32, rate=5),
}


def one_step(color_fix, batch):
    return lambda _: upscaler(random_generator(), scale=1, color_fix=color_fix, batch=batch)


def load_restoration(_):
    return load_upscaler("lite-x2", UpscaleOptions(2, denoise=0, deblur=0, dehalo=0, deblock=0), device="cpu")


class Job(NamedTuple):
    """Hold a job. make_model: takes a folder. stop_at: the frame at which it is interrupted."""

    source: str
    make_model: Callable
    video: dict
    stop_at: int = 27
    codec: str = "ffv1"


JOBS = {
    "pixel-adain": Job("repeats", one_step("adain", 4), {"temporal": "pixel"}),
    "pixel-wavelet": Job("noise", one_step("wavelet", 1), {"temporal": "pixel", "cuts": "off"}, 32, "x264"),
    "pixel-none": Job("repeats", one_step("none", 1), {"temporal": "pixel"}, 32, "x264"),
    "latent-adain": Job("noise", one_step("adain", 1), {"temporal": "latent", "cuts": "off"}, 32),
    "latent-wavelet": Job("repeats", one_step("wavelet", 4), {"temporal": "latent"}, 27, "x264"),
    "latent-none": Job("noise", one_step("none", 4), {"temporal": "latent"}),
    "off-adain": Job("repeats", one_step("adain", 4), {"temporal": "off", "cuts": "off"}, 32, "x264"),
    "off-wavelet": Job("noise", one_step("wavelet", 1), {"temporal": "off"}),
    "off-none": Job("repeats", one_step("none", 1), {"temporal": "off", "cuts": "off"}),
    "still-pixel": Job("still", one_step("adain", 4), {"temporal": "pixel"}, 82),
    "still-off": Job("still", one_step("adain", 1), {"temporal": "off"}, 82),
    "recurrent": Job("pan", write_model, {"end_s": Fraction(9)}, 26),
    "reused-frames": Job("threes", load_restoration, {"deinterlace": "off"}),
    "reused-regions": Job("pointer", load_restoration, {"deinterlace": "off"}),
}
"""The first nine rows combine the temporal modes and colour fixes with the other settings."""


@pytest.mark.slow
@pytest.mark.parametrize("name", JOBS)
def test_stopped_and_resumed_is_as_if_never_stopped(name, tmp_path):
    job = JOBS[name]
    source = SOURCES[job.source](tmp_path / "in.mkv")
    settings = (job.make_model(tmp_path), ENCODINGS[job.codec], VideoOptions(**job.video))

    def stop(progress):
        if progress.frames >= job.stop_at:
            raise KeyboardInterrupt

    whole = upscale_video(source, tmp_path / "whole.mkv", *settings)
    with pytest.raises(KeyboardInterrupt):
        upscale_video(source, tmp_path / "stopped.mkv", *settings, progress=stop)
    counts = []
    result = upscale_video(source, tmp_path / "stopped.mkv", *settings, progress=lambda now: counts.append(now.frames))
    assert counts[0] >= result.resumed
    assert result.resumed == job.stop_at // SEGMENT_FRAMES * SEGMENT_FRAMES
    assert result.verification.ok
    for number, (one, other) in enumerate(zip(read(result.target), read(whole.target), strict=True)):
        assert one.pts == other.pts and np.array_equal(one.image, other.image), number
