"""With the cascades, `--strength` is one dial from a plain resize to the whole result."""

import html
import re
import shlex

import cv2
import numpy as np
import pytest
from click.testing import CliRunner
from PIL import Image

from cli.main import cli
from image_core.images import resize_bicubic
from image_core.options.controls import CALIBRATIONS, Controls
from osediff_video import (
    Encoding,
    UpscaleOptions,
    VideoOptions,
    estimate_damage,
    load_upscaler,
    probe,
    restore,
    upscale,
    upscale_frames,
    upscale_image,
)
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


@pytest.mark.slow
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


def draw_circles():
    drawing = np.full((96, 128, 3), 150, np.uint8)
    for x, y, *colour in np.random.default_rng(0).integers(20, 110, (6, 5)).tolist():
        cv2.circle(drawing, (x, y), 22, [2 * value for value in colour], -1)
        cv2.circle(drawing, (x, y), 22, (20, 20, 20), 1, cv2.LINE_AA)
    return drawing


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize(("picture", "is_live_action"), [(pan(1, 96, 128)[0], True), (draw_circles(), False)])
def test_auto_blends_soft_live_action_as_its_message_says_but_no_drawing(picture, is_live_action, tmp_path):
    source = write_clip(tmp_path / "in.mkv", 2 * [cv2.GaussianBlur(picture, (0, 0), 1)])
    messages = []

    def run(**options):
        how = {"encoding": Encoding("ffv1"), "video": VideoOptions(grain=0), "report": messages.append}
        result = upscale(source, tmp_path / "out.mkv", options=UpscaleOptions(4, **options), overwrite=True, **how)
        return np.float32([frame.planes.y for frame in read(result.target)])

    automatic = run()
    [found] = [message for message in messages if "using:" in message]
    flags = {name: float(value) for name, value in re.findall(r"--(\w+) ([\d.]+)", found)}
    assert flags["strength"] < 0.7 if is_live_action else flags["strength"] == 1
    assert flags["strength"] == estimate_damage(probe(source), model="lite").strength()
    assert np.abs(automatic - run(**flags)).max() <= 1
    del flags["strength"]
    assert np.array_equal(automatic, run(**flags))


@pytest.mark.slow
@pytest.mark.integration
def test_lowering_deblur_never_raises_the_edge_energy(tmp_path):
    source = write_clip(tmp_path / "in.mkv", 2 * [cv2.GaussianBlur(pan(1, 96, 128)[0], (0, 0), 1)])
    damage = estimate_damage(probe(source), model="lite")
    automatic = damage.controls()["deblur"]
    assert damage.strength() < 0.7 and automatic > 0.25
    model = load_upscaler("lite")

    def measure_edges(deblur):
        how = {"encoding": Encoding("ffv1"), "video": VideoOptions(grain=0), "overwrite": True}
        result = upscale(source, tmp_path / "out.mkv", model=model.with_options(UpscaleOptions(deblur=deblur)), **how)
        luma = np.float32(read(result.target)[-1].planes.y)
        return sum(np.square(np.diff(luma, axis=axis)).mean() for axis in (0, 1))

    # below 0.2, the generator's share falls too
    energies = [measure_edges(deblur) for deblur in ("auto", automatic - 0.05, 0.2, 0.1, 0)]
    assert energies == sorted(energies, reverse=True)


def test_the_message_on_an_image_names_the_given_strength():
    said = []
    noisy = np.random.default_rng(0).normal(pan(1, 64, 64)[0], 12).clip(0, 255).astype(np.uint8)
    load_upscaler("lite", UpscaleOptions(strength=0.5), report=said.append)([noisy])
    assert any("--strength 0.5 (strength is fixed" in message for message in said)


@pytest.mark.parametrize(
    "found", [Controls(deblur=0.1), Controls(deblur=1, denoise=0.5), Controls(deblur=1, deblock=1)], ids=str
)
def test_a_sharp_or_badly_damaged_source_has_no_share(found):
    assert CALIBRATIONS["x4"].source_share(found) == 0


@pytest.mark.slow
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
