"""`eval` tells flicker from motion and from blur without a reference."""

import json

import cv2
import numpy as np
import pytest
from click.testing import CliRunner

from cli.main import cli
from tests.support.tiny_compact import pan, write_clip

FRAMES = pan(5, 64, 96, step=2)


def score(path, frames):
    result = CliRunner().invoke(cli, ["eval", str(write_clip(path, frames, "bgr0")), "--json"])
    return json.loads(result.stdout)["mean"]


def test_motion_is_no_flicker_and_blur_costs_detail(tmp_path):
    noise = np.random.default_rng(0)
    flickering = [np.uint8((frame + noise.normal(0, 5, frame.shape)).clip(0, 255)) for frame in FRAMES]
    steady = score(tmp_path / "steady.mkv", FRAMES)
    unsteady = score(tmp_path / "unsteady.mkv", flickering)
    blurred = score(tmp_path / "blurred.mkv", [cv2.GaussianBlur(frame, (0, 0), 1.5) for frame in flickering])
    assert steady["flow_flicker"] < unsteady["flow_flicker"] / 4
    assert unsteady["flow_flicker"] == pytest.approx(5 * 2 / np.sqrt(np.pi), rel=0.15)
    assert blurred["detail"] < 0.6 * steady["detail"]


@pytest.mark.parametrize("words", [["a.png"], ["a.mp4", "--metrics", "psnr_y"], ["a.mp4", "--paper"]])
def test_what_needs_a_reference_says_so(words):
    result = CliRunner().invoke(cli, ["eval", *words])
    assert result.exit_code == 2 and "needs a REFERENCE" in result.stderr
