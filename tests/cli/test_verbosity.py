"""A job prints little by default, and everything on request."""

import json
import os
import pickle
import subprocess
import sys
from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest
from click.testing import CliRunner

from cli.jobs.progress import VideoPrinter
from cli.main import cli
from image_core.reporting.remarks import Remark
from osediff_video import Progress, VideoOptions
from osediff_video.sources.open import open_source
from tests.cli.test_cli import ROOT, run
from tests.support.media_files import read, write_video
from tests.support.recorded_calls import WorkBeginsError, invoke

pytestmark = pytest.mark.integration

RESIZE = [sys.executable, "-m", "cli", "upscale", "--model", "none"]


@pytest.fixture
def tape(tmp_path):
    """A noisy 4:2:2 capture without colour tags."""
    images = np.random.default_rng(0).normal(128, 12, (3, 64, 96, 1)).repeat(3, 3).astype(np.uint8)
    formats = {"codec": "ffv1", "pix_fmt": "yuv422p", "tags": None}
    return write_video(tmp_path / "tape.mkv", [0, 512, 1024], images=list(images), size=(64, 96), **formats)


@pytest.mark.slow
def test_a_job_prints_formats_method_repairs_and_result(tape):
    lines = [line for line in run("upscale", tape, "--scale", 2).splitlines() if ": frame " not in line]
    assert len(lines) == 4 and "96x64 -> 192x128" in lines[0] and "tape_x2.mkv" in lines[3]
    assert lines[1] == "device cpu, batch 1, model on every frame, temporal pixel"
    assert "noise" in lines[2] and "--" not in lines[2]


@pytest.mark.slow
@pytest.mark.parametrize("words", ["upscale -v", "upscale --json", "upscale --strict --pix-fmt yuv422p", "probe"])
def test_details_are_printed_on_request(tape, words):
    output = run(*words.split(), tape, "--scale", 2)
    assert all(detail in output for detail in ("--denoise", "BT.601", "on cpu"))
    assert ("verified" in output) == (words != "probe")
    assert ("4:2:2" in output) == ("--strict" not in words)


@pytest.mark.slow
def test_a_loss_is_always_printed(tmp_path):
    source = write_video(tmp_path / "in.mp4", [0, 512], sound_from=Fraction(0))
    lossy = run("upscale", source, "--model", "none", "-o", tmp_path / "out.webm")
    [line] = [line for line in lossy.splitlines() if "audio" in line]
    assert all(word in line for word in ("aac", "webm", ".mkv")), line  # what is lost, why, and what keeps it
    assert "audio" not in run("upscale", source, "--model", "none", "-o", tmp_path / "out.mkv")


def test_a_remark_survives_the_way_from_a_worker():
    remark = pickle.loads(pickle.dumps(Remark("details", "brief")))
    assert (remark, remark.brief) == ("details", "brief")


def test_the_size_warning_comes_before_the_model_loads(tmp_path, monkeypatch):
    def stop(*_, **__):
        raise WorkBeginsError

    monkeypatch.setattr("osediff_video.api.loading.load_upscaler", stop)
    source = write_video(tmp_path / "in.mp4", [0], size=(720, 1280))
    words = [source, "-o", tmp_path / "out.gif", "--model", "none", "--scale", 4]
    for output in (invoke("upscale", *words), run("probe", *words)):
        assert "--size auto" in output.splitlines()[0]


def test_a_default_name_with_the_wrong_factor_stays_and_gets_a_hint(tape):
    words = ["probe", tape, "--preset-file", "phone", "--model", "none"]
    assert json.loads(CliRunner().invoke(cli, [*map(str, words), "--json"]).stdout)["target"].endswith("tape_x2.mkv")
    assert "--size auto" in run(*words)
    for more in (["--scale", 2], ["--size", "auto"], ["-o", tape.with_name("mine_x2.mp4")]):
        assert "--size auto" not in run(*words, *more)


@pytest.mark.parametrize("deinterlace", ["off", "fields"])
@pytest.mark.parametrize(("start", "end"), [("0", "0.37"), ("0", "0.4"), ("0.03", "0.21"), ("0.45", "9")])
def test_the_total_of_a_trimmed_job_is_exact(tmp_path, start, end, deinterlace):
    path = write_video(tmp_path / "in.mp4", [512 * n for n in range(20)])
    source, _ = open_source(path, VideoOptions(start_s=Fraction(start), end_s=Fraction(end), deinterlace=deinterlace))
    assert source.info.frame_count_estimate == len(list(source.frames()))


def test_progress_never_exceeds_its_total():
    assert "20 of 20 (100%)" in VideoPrinter(Path("in.mp4")).progress_line(Progress(20, 18, 1.0))


@pytest.fixture
def closed_pipe():
    if os.name == "nt":
        pytest.skip("needs POSIX pipes and a shell")
    reader, writer = os.pipe()
    os.close(reader)
    yield writer
    os.close(writer)


@pytest.mark.ci_cases("no standard error")
@pytest.mark.parametrize("redirection", ["", "2>&-"], ids=["closed pipe", "no standard error"])
def test_a_job_finishes_when_nothing_reads_its_messages(tape, closed_pipe, redirection):
    command = ["sh", "-c", f'"$@" {redirection}', "sh", *RESIZE, tape]
    subprocess.run(command, stdin=subprocess.DEVNULL, stderr=closed_pipe, cwd=ROOT, check=True)
    assert len(read(tape.with_name("tape_x2.mkv"))) == 3


def test_a_job_says_why_it_stops_when_nothing_reads_its_events(tape, closed_pipe):
    done = subprocess.run([*RESIZE, tape, "--json"], stdout=closed_pipe, stderr=subprocess.PIPE, cwd=ROOT, check=False)
    assert done.returncode == 1 and b"standard output" in done.stderr.splitlines()[-1]
