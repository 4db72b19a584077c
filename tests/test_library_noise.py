"""No library writes to standard error while a command runs. `.ci/newest` checks this with the newest versions."""

import subprocess
import sys

import pytest
from PIL import Image

from tests.support.media_files import write_video
from tests.support.pairs import draw_picture, to_bytes

pytestmark = pytest.mark.integration

COMMAND = """
import sys
import cli.printing
from cli.__main__ import run

cli.printing.write_stderr = sys.stdout.write
run()
"""
"""Run a command with its own messages on standard output, so that only those of libraries remain."""


@pytest.fixture(autouse=True)
def _own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def run_python(program, *arguments):
    done = subprocess.run([sys.executable, "-c", program, *map(str, arguments)], capture_output=True, text=True)
    assert (done.returncode, done.stderr) == (0, ""), done.stdout
    return done.stdout


def test_the_default_model_upscales_a_video(tmp_path):
    write_video(tmp_path / "in.mkv", [0, 512], size=(16, 16))
    run_python(COMMAND, "upscale", "in.mkv", "-o", "out.mp4")
    assert (tmp_path / "out.mp4").is_file()


@pytest.mark.slow
def test_stable_diffusion_is_imported_and_upscales_a_video(tmp_path, tiny_base, tiny_weights):
    write_video(tmp_path / "in.mkv", [0, 512], size=(16, 16))
    run_python(COMMAND, "models", "import", "--base", tiny_base, "--weights", tiny_weights, "-o", "tiny")
    run_python(COMMAND, "upscale", "in.mkv", "-o", "out.mp4", "--model", "tiny")
    assert (tmp_path / "out.mp4").is_file()


def test_upscale_image_takes_an_array():
    program = "import numpy, osediff_video; print(osediff_video.upscale_image(numpy.zeros((8, 8, 3), 'uint8')).shape)"
    assert run_python(program).strip() == "(32, 32, 3)"


@pytest.mark.slow
def test_finetune_on_images_writes_a_model(tmp_path):
    (tmp_path / "high").mkdir()
    for number in range(3):
        Image.fromarray(to_bytes(draw_picture(number, 64, 64))).save(tmp_path / "high" / f"{number}.png")
    run_python(COMMAND, "finetune", "high", "-o", "mine", "--model", "lite-x2-small", "--minutes", 0.2)
    assert (tmp_path / "mine" / "bundle.json").is_file()
