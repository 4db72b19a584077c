"""A real process without a kernel, a reader or memory falls back and says so, or ends with one line."""

import os
import subprocess
import sys
from types import SimpleNamespace
from unittest.mock import Mock

import av
import numpy as np
import pytest

from image_core.errors import OutOfMemoryError, OutputError
from image_core.upscalers.interface import Upscaler
from osediff_video import Encoding, VideoOptions, upscale
from osediff_video.media.writing import encoder, encoder_check
from osediff_video.media.writing.segment import SegmentWriter
from osediff_video.types import Frame
from tests.support.media_files import info
from tests.support.tiny_compact import pan, write_clip

pytestmark = pytest.mark.integration


@pytest.fixture
def clip(tmp_path):
    return write_clip(tmp_path / "in.mkv", pan(50, 32, 48))


def command(clip, target, *words, before=""):
    code = f"{before}\nfrom cli.__main__ import run\nrun('osediff-video')"
    return [sys.executable, "-c", code, "upscale", str(clip), "--scale", "2", "--device", "cpu", "-o", target, *words]


@pytest.mark.slow
def test_without_a_kernel_torch_computes_and_says_so(clip, tmp_path):
    words = command(clip, tmp_path / "out.mp4", "--end", "0.5", "-v", before="import platform; platform.machine = str")
    said = subprocess.run(words, capture_output=True, text=True, check=True).stderr
    assert said.count("the kernel was not built for this CPU, so torch computes") == 1 and "verified: 3 of 3" in said


@pytest.mark.ci_cases("words1")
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
@pytest.mark.slow
def test_memory_that_runs_out_is_one_line_and_finished_frames_are_kept(clip, tmp_path):
    words = command(clip, tmp_path / "out.mp4", before=LIMIT_AFTER_A_SEGMENT)
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == 1 and done.stderr.splitlines()[-1].startswith("Error: not enough memory")
    assert upscale(clip, tmp_path / "out.mp4", scale=2, device="cpu").resumed >= 24


@pytest.mark.slow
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


@pytest.mark.slow
def test_an_encoder_that_cannot_fit_is_refused_before_the_work(clip, tmp_path, monkeypatch):
    monkeypatch.setattr(encoder_check, "free_ram", lambda: 500_000)
    monkeypatch.setattr("psutil.swap_memory", lambda: SimpleNamespace(free=0))
    with pytest.raises(OutOfMemoryError, match=r"libx264 .*96 x 64.*--preset"):
        upscale(clip, tmp_path / "out.mp4", scale=2)
    assert list(tmp_path.iterdir()) == [clip]
    assert upscale(clip, tmp_path / "out.mp4", scale=2, encoding=Encoding(preset="ultrafast")).verification.ok


def write_large_frame(path):
    return write_clip(path, [np.zeros((2000, 2000, 3), np.uint8)])


LIMIT_AT_THE_START = """
import psutil, resource
from osediff_video import upscale, upscale_image
resource.setrlimit(resource.RLIMIT_AS, (psutil.Process().memory_info().vms + 1_000_000_000, -1))
"""


@pytest.mark.slow
@pytest.mark.skipif(sys.platform != "linux", reason="only Linux enforces the limit")
@pytest.mark.parametrize(
    ("side", "name", "codec"),
    [(16000, "out.mp4", "x264"), (9000, "out.mp4", "x264"), (9000, "out.webm", "vp9")],
)
def test_an_encoder_beyond_the_address_limit_names_memory(side, name, codec, tmp_path):
    clip = write_large_frame(tmp_path / "in.mkv")
    options = "--model", "none", "--codec", codec, "--size", f"{side}x{side}"
    words = [sys.executable, "-c", f"{LIMIT_AT_THE_START}from cli.__main__ import run\nrun('osediff-video')"]
    words += ["upscale", clip, "-o", tmp_path / name, *options]
    done = subprocess.run(words, capture_output=True, text=True, check=False)
    assert done.returncode == 1
    assert done.stderr.splitlines()[-1].startswith("Error: not enough memory")


def test_a_short_video_beyond_the_limit_of_a_container_is_refused(tmp_path, monkeypatch):
    clip = write_large_frame(tmp_path / "in.mkv")
    monkeypatch.setattr("image_core.device.free_memory.group_limits", lambda _: [1_500_000_000])
    monkeypatch.setattr("psutil.swap_memory", lambda: SimpleNamespace(free=0))
    monkeypatch.setattr(encoder_check, "add_video", lambda *_: pytest.fail("the system would kill the process"))
    with pytest.raises(OutOfMemoryError, match="16000 x 16000"):
        upscale(clip, tmp_path / "out.mp4", model="none", video=VideoOptions(size="16000x16000"))


def test_only_a_failure_without_a_reason_is_put_down_to_little_memory(tmp_path, monkeypatch):
    monkeypatch.setattr(encoder, "free_ram", lambda: 1000)
    wrong = Encoding("x264", pix_fmt="yuv444p", options={"profile": "baseline"})
    with pytest.raises(OutputError, match="libx264"):
        encoder_check.try_encoder(encoder.plan_encoder(info(), 64, 48, wrong, ".mkv"), "matroska")
    writer = SegmentWriter(tmp_path, 0, encoder.plan_encoder(info(), 64, 48, Encoding("x264"), ".mkv"))
    writer.output.encoder.stream = Mock(**{"encode.side_effect": av.ExternalError(0, "Generic error")})
    with pytest.raises(OutOfMemoryError, match="libx264"):
        writer.write(Frame(np.zeros((48, 64, 3), np.uint8), 0, 512))
    writer.discard()
