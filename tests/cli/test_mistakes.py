"""What people type works, or stops before the work with the right command."""

import json
import shlex
import shutil
from pathlib import Path

import pytest

from image_core.bundle import EMBEDDED
from image_core.models.catalogue import find_model
from tests.cli.test_cli import run

pytestmark = pytest.mark.usefixtures("here")


@pytest.mark.parametrize(
    ("typed", "code", "advice"),
    [
        ("upscale in.mkv out.mp4 --scale 2", 1, "upscale in.mkv -o out.mp4 --scale 2"),
        ("upscale in.mkv 'my film.mp4'", 1, "in.mkv -o 'my film.mp4'"),
        ("plan in.mkv ./out.mp4", 1, "plan in.mkv -o ./out.mp4"),
        ("image in.png two.png out/", 1, "image in.png two.png -o out/"),
        ("preview in.mkv out.mp4", 2, "preview in.mkv -o out.mp4"),
        ("upscale in.mkv --scale 1080p", 2, "--size 1080p"),
        ("upscale in.mkv --scale 1080", 2, "--size 1080"),
        ("image in.png --scale 4K", 2, "--size 4K"),
        ("upscale in.mkv --scale 16", 2, "8"),
        ("upscale in.mkv --size 2x", 2, "--scale 2"),
        ("upscale in.mkv --resolution=1080p", 2, "--size"),
        ("upscale in.mkv --framerate 60", 2, "--interpolate"),
        ("upscale in.mkv --model bets", 1, "did you mean best?"),
        ("models pull fast", 1, "--model fast"),
        ("probe in.mkv --fps 60 --model none", 0, "--interpolate 60"),
    ],
)
def test_a_mistake_gets_advice_and_writes_nothing(here, typed, code, advice):
    before = set(here.iterdir())
    assert advice in run(*shlex.split(typed), code=code)
    assert set(here.iterdir()) == before


def test_an_existing_file_is_never_suggested_as_the_output():
    assert " -o " not in run("preview", "in.mkv", "in.png", code=2)


@pytest.mark.integration
@pytest.mark.parametrize("typed", ["gone.mkv in.mkv", "in.mkv gone.mkv --json", "in.mkv gone.mkv -o ./"])
def test_a_batch_continues_after_a_missing_source(typed):
    assert "gone.mkv" in run("upscale", *typed.split(), "--model", "none", code=1)
    assert Path("in_x2.mkv").is_file()


@pytest.mark.parametrize("scale", [[], ["--scale", 2]])
@pytest.mark.parametrize(("tier", "model"), [("fast", "lite-x2-small"), ("Standard", "auto")])
def test_fast_and_standard_are_models(tier, model, scale):
    assert run("probe", "in.mkv", "--model", tier, *scale) == run("probe", "in.mkv", "--model", model, *scale)


def test_a_model_of_the_user_keeps_the_name_fast():
    Path("fast").mkdir()
    assert find_model("fast").config.name == "lite-x2-small"
    shutil.copytree(EMBEDDED / "lite-x2", "fast", dirs_exist_ok=True)
    assert find_model("fast").config.name == "lite-x2"


@pytest.mark.parametrize("name", ["model.param", "model.bin"])
def test_an_ncnn_model_is_named_as_unsupported(name):
    Path("model.param").write_text("7767517\n")
    Path("model.bin").write_bytes(bytes(64))
    output = run("upscale", "in.mkv", "--model", name, code=1)
    assert "ncnn" in output and ".onnx" in output and "torch" not in output


@pytest.fixture
def tapes(here):
    (here / "tapes" / "later").mkdir(parents=True)
    for name in ("a.mkv", "later/c.mkv"):
        shutil.copy("in.mkv", here / "tapes" / name)
    return here / "tapes"


def test_probe_reports_every_video_of_a_folder(here, tapes):
    (tapes / "b.mkv").write_bytes(b"no video")
    before = set(here.rglob("*"))
    output = run("probe", tapes, "--model", "none", "--json", code=1)
    first, broken, last = (json.loads(line) for line in output.splitlines()[:3])
    assert first["source"] == str(tapes / "a.mkv") and "b.mkv" in broken["error"]
    assert last["target"] == str(here / "tapes_x2" / "later" / "c_x2.mkv")
    assert run("probe", tapes, "--model", "none", "-o", "new/", code=1).count(" -> ") == 2
    assert set(here.rglob("*")) == before


@pytest.mark.integration
def test_preview_takes_the_first_video_of_a_folder(here, tapes):
    assert "a.mkv" in run("preview", tapes, "--model", "none")
    assert (here / "tapes_preview.mp4").is_file()


def test_probe_reads_frames_beside_a_video_as_upscale_does(tapes):
    for number in range(3):
        shutil.copy("in.png", tapes / f"{number}.png")
    output = run("probe", tapes, "--model", "none")
    assert "a.mkv" in output and "left out" in output and "24x16 -> 48x32" not in output
    assert "24x16 -> 48x32" in run("probe", tapes, "--model", "none", "-o", tapes / "a.mkv")


def test_a_cover_image_does_not_make_a_folder_of_videos_a_sequence(tapes):
    shutil.copy("in.png", tapes)
    output = run("probe", tapes, "--model", "none")
    assert "a.mkv" in output and "c.mkv" in output and "24x16 -> 48x32" not in output


@pytest.mark.parametrize("command", ["upscale", "probe", "preview"])
def test_an_empty_folder_is_one_line(command):
    Path("tapes").mkdir()
    (line,) = run(command, "tapes", "--model", "none", code=1).splitlines()
    assert "tapes" in line and "empty" in line
