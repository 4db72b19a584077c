"""With the cascades, `--strength` is one dial from a plain resize to the whole result."""

import html
import re
import shlex

import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from image_core.images import resize_bicubic
from osediff_video import Encoding, UpscaleOptions, VideoOptions, restore, upscale, upscale_frames, upscale_image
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


@pytest.mark.integration
def test_the_report_offers_a_command_that_makes_a_softer_result(tmp_path, monkeypatch):
    (tmp_path / "Family").mkdir()
    Image.fromarray(pan(1, 64, 64)[0]).save(tmp_path / "Family" / "a.png")
    restore(tmp_path / "Family", tmp_path / "out")
    [result] = (tmp_path / "out").glob("a.*")
    [report] = (tmp_path / "out").glob("*.html")
    before = result.read_bytes()
    command = html.unescape(re.search(r"Too sharp\?.*?<code>(.*?)</code>", report.read_text("utf-8"), re.DOTALL)[1])
    monkeypatch.chdir(tmp_path / "out")
    assert CliRunner().invoke(cli, shlex.split(command.replace("ORIGINALS", "../Family"))[1:]).exit_code == 0
    assert "--strength 0.6" in command and result.read_bytes() != before
    assert "Too sharp?" not in report.read_text("utf-8")
