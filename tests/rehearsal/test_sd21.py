"""Pull and run sd21 at full size, with the real VAE and a seeded UNet, text encoder and osediff.pkl."""

import json
import os
import subprocess
import sys
import time

import cv2
import pytest
import torch

from tests.image_core.upscalers.test_real_vae import BUILDING, ROOT, base  # noqa: F401 - a fixture
from tests.support.full_size import write_full_networks, write_full_weights
from tests.support.media_files import read
from tests.support.pans import lossless_video
from tests.support.published_files import serve_base, serve_file

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="reads the peak RSS from /proc")]

MAX_IMPORT_BYTES = 6e9
MIN_PSNR_DB = 25  # against bicubic: the seeded model is a round trip through the VAE


def measure_command(hub, *words):
    """Run a command in a new process, print its time and peak RSS, and return the latter in bytes."""
    command = [sys.executable, "-m", "tests.rehearsal.measured_command", hub.root, hub.address, *words]
    folders = {f"XDG_{name}_HOME": str(hub.root.with_name(name.lower())) for name in ("DATA", "CACHE")}
    began = time.monotonic()
    done = subprocess.run(command, cwd=ROOT, env=os.environ | folders, capture_output=True, text=True)
    assert done.returncode == 0, done.stderr
    peak = int(done.stdout.splitlines()[-1])
    sys.stdout.write(f"{words[0]}: {time.monotonic() - began:.0f} s, peak RSS {peak / 1e9:.2f} GB\n")
    return peak


def assert_published_layout(weights, layouts):
    expected = json.loads((layouts / "osediff_pkl_keys_shapes.json").read_text())
    content = torch.load(weights, weights_only=True)
    for part in ("state_dict_unet", "state_dict_vae"):
        assert {key: list(content[part][key].shape) for key in expected[part]} == expected[part]
    assert any(key.startswith("decoder.") for key in content["state_dict_vae"])


def test_sd21_is_pulled_and_upscales_a_video(shared, base, hub, tmp_path):  # noqa: F811
    layouts = shared / "oracle" / "fullsize"
    write_full_networks(base, layouts)
    weights = write_full_weights(base, tmp_path / "osediff.pkl")
    assert_published_layout(weights, layouts)
    serve_base(hub.root, base)
    serve_file(hub.root, "sd21", weights)
    assert measure_command(hub, "models", "pull", "sd21") < MAX_IMPORT_BYTES

    scene = cv2.resize(BUILDING, (68, 48), interpolation=cv2.INTER_AREA)
    images = [scene[:, shift : shift + 64].copy() for shift in range(3)]
    lossless_video(tmp_path / "in.mkv", images)
    options = ("--model", "sd21", "--temporal", "latent", "--device", "cpu")
    measure_command(hub, "upscale", tmp_path / "in.mkv", "-o", tmp_path / "out.mkv", *options)
    for image, frame in zip(images, read(tmp_path / "out.mkv"), strict=True):
        psnr = cv2.PSNR(frame.image, cv2.resize(image, None, fx=4, fy=4, interpolation=cv2.INTER_CUBIC))
        sys.stdout.write(f"PSNR against bicubic: {psnr:.1f} dB\n")
        assert psnr > MIN_PSNR_DB
