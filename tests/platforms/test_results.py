"""Every platform gives the results of Linux on x86-64. Needs no torch, and starts no process.

.ci/emulated runs this file natively, which stores the results in $OSEDIFF_REFERENCE, and then under each emulator,
which compares with them. Inputs are made of integers, so that they are the same everywhere.
"""

import os
import platform
import sys
from pathlib import Path

import av
import numpy as np
import pytest

from image_core.device.processor import processor_features
from image_core.kernel.binding import Binding
from osediff_video import Encoding, UpscaleOptions, VideoOptions, upscale, upscale_image
from osediff_video.flow import estimate as flow_module
from tests.support.kernels import HERE
from tests.support.y4m import read_planes, texture, write_y4m

REFERENCE = os.environ.get("OSEDIFF_REFERENCE")
IS_NATIVE = (sys.platform, platform.machine()) == ("linux", "x86_64")
IS_ARM = "neon" in HERE
CLIP = Path(__file__).parents[2] / "samples" / "clip.mp4"
LOSSLESS = Encoding(codec="ffv1")

pytestmark = [pytest.mark.integration, pytest.mark.skipif(not REFERENCE, reason="run by .ci/emulated")]


def linux_result(name, result):
    """Return the result that Linux stored under this name; on Linux, store this one."""
    path = Path(REFERENCE) / f"{name}.npy"
    if IS_NATIVE:
        np.save(path, result)
        (path.parent / "features").write_text(" ".join(processor_features()))
    return np.load(path)


def assert_as_on_linux(name, result):
    """Compare 8-bit samples: identical on x86, and within rounding where another CPU or NumPy routine computes.

    ARM computes in float32 what x86 computes in int16, which was measured to change a sample by 2 at most.
    NumPy has other sines and powers for AVX-512 on Linux than on Windows.
    """
    expected = linux_result(name, result)
    assert result.shape == expected.shape and result.std() > 10
    errors = np.abs(result.astype(int) - expected)
    print(f"{name}: {np.mean(errors > 0):.3%} of the samples differ, by at most {errors.max()}")  # noqa: T201
    is_exact = not IS_ARM and "avx512f" not in (Path(REFERENCE) / "features").read_text().split()
    assert errors.max() <= (0 if is_exact else 4) and errors.mean() < 0.05


@pytest.mark.parametrize("kind", HERE)
@pytest.mark.parametrize("int16", [False, True])
def test_a_convolution_has_the_bits_of_linux(kind, int16):
    draw = np.random.default_rng(0)
    image, weights, bias = (
        (draw.integers(-999, 1000, shape) / 1000).astype(np.float32) for shape in ((13, 20, 48), (48, 48, 3, 3), 48)
    )
    binding, output = Binding(HERE[kind]), np.empty_like(image)
    binding.int16 = int16
    binding.convolve_array(image, binding.pack_weights(weights), bias, output, residual=True)
    assert np.array_equal(output, linux_result(f"convolution-{kind == 'plain'}-{int16}", output))


@pytest.mark.parametrize("kind", HERE)
def test_optical_flow_is_that_of_linux(kind, monkeypatch):
    monkeypatch.setattr(flow_module, "shared_binding", lambda: Binding(HERE[kind]))
    picture = texture(70, 90)
    flow = flow_module.estimate_flow(picture[2:66, 3:83].copy(), picture[:64, :80].copy())
    assert np.abs(flow - linux_result(f"flow-{kind == 'plain'}", flow)).max() < 0.01


def test_the_default_job_writes_a_verified_mp4_with_audio(tmp_path):
    video = VideoOptions(crop="48x32+96+64", end_s=0.15)
    result = upscale(CLIP, tmp_path / "out.mp4", video=video)
    with av.open(str(result.target)) as container:
        assert [stream.codec_context.name for stream in container.streams] == ["h264", "aac"]
        assert [(frame.width, frame.height) for frame in container.decode(video=0)] == [(192, 128)] * 4
    assert result.verification.ok


def test_restored_frames_are_those_of_linux(tmp_path):
    source = write_y4m(tmp_path / "noisy.y4m", 3, noise=12)
    upscale(source, tmp_path / "out.mkv", options=UpscaleOptions(2, denoise=0.5), encoding=LOSSLESS)
    assert_as_on_linux("restored", read_planes(tmp_path / "out.mkv"))


def test_deinterlaced_frames_are_those_of_linux(tmp_path):
    source, video = write_y4m(tmp_path / "in.y4m", 2, noise=12), VideoOptions(deinterlace="on")
    upscale(source, tmp_path / "out.mkv", model="none", scale=1, video=video, encoding=LOSSLESS)
    assert_as_on_linux("deinterlaced", read_planes(tmp_path / "out.mkv"))


def test_an_image_is_that_of_linux():
    image = np.stack([texture(32, 48, seed) for seed in range(3)], -1)
    assert_as_on_linux("image", upscale_image(image, scale=2))


def test_a_resumed_job_gives_the_frames_of_an_uninterrupted_one_on_linux(tmp_path):
    def interrupt(progress):
        if 0 < progress.kept < progress.frames:
            raise KeyboardInterrupt

    source, target = write_y4m(tmp_path / "in.y4m", 27, fps=6, size=(16, 32)), tmp_path / "out.mkv"
    if not IS_NATIVE:
        with pytest.raises(KeyboardInterrupt):
            upscale(source, target, scale=2, encoding=LOSSLESS, progress=interrupt)
    assert upscale(source, target, scale=2, encoding=LOSSLESS).resumed == (0 if IS_NATIVE else 24)
    assert_as_on_linux("resumed", read_planes(target))
