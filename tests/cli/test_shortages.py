"""A real process without a kernel, a reader or memory falls back and says so, or ends with one line."""

import os
import subprocess
import sys
from types import SimpleNamespace

import pytest

from image_core.errors import OutOfMemoryError
from image_core.upscalers.interface import Upscaler
from osediff_video import Encoding, upscale
from osediff_video.media.writing import encoder_check
from tests.support.tiny_compact import pan, write_clip

pytestmark = pytest.mark.integration


@pytest.fixture
def clip(tmp_path):
    return write_clip(tmp_path / "in.mkv", pan(50, 32, 48))


def command(clip, target, *words, before=""):
    code = f"{before}\nfrom cli.__main__ import run\nrun('osediff-video')"
    return [sys.executable, "-c", code, "upscale", str(clip), "--scale", "2", "--device", "cpu", "-o", target, *words]


def test_without_a_kernel_torch_computes_and_says_so(clip, tmp_path):
    words = command(clip, tmp_path / "out.mp4", "--end", "0.5", "-v", before="import platform; platform.machine = str")
    said = subprocess.run(words, capture_output=True, text=True, check=True).stderr
    assert said.count("the kernel was not built for this CPU, so torch computes") == 1 and "verified: 3 of 3" in said


@pytest.mark.skipif(sys.platform == "win32", reason="a closed pipe is another error there")
@pytest.mark.parametrize("words", [[], ["--pipe-format", "y4m", "--realtime"]])
def test_a_reader_that_goes_away_is_one_line(clip, words):
    buffered = os.environ | {"PYTHONUNBUFFERED": ""}
    reading, writing = os.pipe()
    os.close(reading)
    done = subprocess.run(command(clip, "-", *words), stdout=writing, stderr=subprocess.PIPE, env=buffered, check=False)
    os.close(writing)
    assert done.returncode == 1
    assert done.stderr.splitlines()[-1].startswith(b"Error: standard output: the reader closed the pipe")


LIMIT_AFTER_A_SEGMENT = """
import psutil, resource
from osediff_video.job.folder import Job
add = Job.add
def add_and_limit(*arguments):
    add(*arguments)
    resource.setrlimit(resource.RLIMIT_AS, (psutil.Process().memory_info().vms // 2, -1))
Job.add = add_and_limit
"""


@pytest.mark.skipif(sys.platform != "linux", reason="only Linux enforces the limit")
def test_memory_that_runs_out_is_one_line_and_finished_frames_are_kept(clip, tmp_path):
    words = command(clip, tmp_path / "out.mp4", before=LIMIT_AFTER_A_SEGMENT)
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and done.stderr.splitlines()[-1].startswith("Error: not enough memory")
    assert upscale(clip, tmp_path / "out.mp4", scale=2, device="cpu").resumed >= 24


def test_the_further_threads_of_x264_beside_a_gpu_count_as_memory(clip, tmp_path, monkeypatch):
    """Measured for each pixel: 148 bytes with four threads, and 268 with the 16 beside a GPU."""
    monkeypatch.setattr(encoder_check, "free_ram", lambda: 267 * 96 * 64)
    monkeypatch.setattr("psutil.swap_memory", lambda: SimpleNamespace(free=0))
    with monkeypatch.context() as on_gpu:
        on_gpu.setattr(Upscaler, "is_on_gpu", True)
        with pytest.raises(OutOfMemoryError, match="libx264"):
            upscale(clip, tmp_path / "out.mp4", model="none", scale=2)
    assert list(tmp_path.iterdir()) == [clip]
    assert upscale(clip, tmp_path / "out.mp4", model="none", scale=2).frames == 50


def test_an_encoder_that_cannot_fit_is_refused_before_the_work(clip, tmp_path, monkeypatch):
    monkeypatch.setattr(encoder_check, "free_ram", lambda: 500_000)
    monkeypatch.setattr("psutil.swap_memory", lambda: SimpleNamespace(free=0))
    with pytest.raises(OutOfMemoryError, match=r"libx264 .*96 x 64.*--preset"):
        upscale(clip, tmp_path / "out.mp4", scale=2)
    assert list(tmp_path.iterdir()) == [clip]
    assert upscale(clip, tmp_path / "out.mp4", scale=2, encoding=Encoding(preset="ultrafast")).verification.ok
