"""The video chain on a device: the frames of the CPU, the same bits when resumed, and only planes come down."""

import json
import subprocess
import sys
from collections import Counter
from contextlib import suppress
from types import SimpleNamespace

import numpy as np
import pytest

from image_core.device.memory import Planner, Workload
from osediff_video.pipeline import pipeline
from osediff_video.planning.plan import VideoPlan
from osediff_video.run import segment_loop
from tests.support.devices import CHAINS, CUDA, FRAMES, HEIGHT, WIDTH, load_chain, run_chain, write_inputs
from tests.support.plain_resize import PlainResize
from tests.support.train_recipes import ENVIRONMENT

DEVICES = ["cpu", CUDA]
ONCE = ("compact/on_torch.py", "stages/grain.py")
"""Upload what lasts for a scene or a job: the restoration's weights, and the plate of grain."""


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    return write_inputs(tmp_path_factory.mktemp("chains"))


def keep_frames_on(device, monkeypatch):
    if device == "cpu":
        monkeypatch.setattr(Planner, "choose_array_device", lambda *_: "cpu")


def interrupt(progress):
    if progress.kept:
        raise KeyboardInterrupt


@pytest.mark.integration
@pytest.mark.ci_cases("standard-cpu")
@pytest.mark.parametrize("device", DEVICES)
@pytest.mark.parametrize("name", CHAINS)
def test_a_chain_gives_the_frames_of_the_host(name, device, folder, tmp_path, monkeypatch):
    expected = run_chain(folder, name, load_chain(folder, name, "cpu"), tmp_path / "host.mkv")
    keep_frames_on(device, monkeypatch)
    made = run_chain(folder, name, load_chain(folder, name, device), tmp_path / "device.mkv")
    assert np.abs(made - expected).max() <= 1


@pytest.mark.slow
@pytest.mark.parametrize("device", DEVICES)
@pytest.mark.parametrize("name", ["standard", "standard x2", "best", "sd21"])
def test_a_resumed_job_gives_the_same_bits(name, device, folder, tmp_path, monkeypatch):
    keep_frames_on(device, monkeypatch)
    monkeypatch.setattr(VideoPlan, "segment_frames", 6)
    monkeypatch.setattr(segment_loop, "count_encoders", lambda *_: (1, 0))  # or the job may end before it reports one
    whole = run_chain(folder, name, load_chain(folder, name, device, "auto"), tmp_path / "whole.mkv")
    with suppress(KeyboardInterrupt):
        run_chain(folder, name, load_chain(folder, name, device, "auto"), tmp_path / "parts.mkv", progress=interrupt)
    assert not (tmp_path / "parts.mkv").exists()
    resumed = run_chain(folder, name, load_chain(folder, name, device, "auto"), tmp_path / "parts.mkv")
    assert np.array_equal(resumed, whole)


@pytest.mark.parametrize(
    "names",
    [
        pytest.param(["standard", "standard x2"], marks=pytest.mark.integration, id="default"),
        pytest.param([name for name in CHAINS if "standard" not in name], marks=pytest.mark.slow, id="others"),
    ],
)
def test_only_the_planes_of_the_encoder_cross_at_the_size_of_the_output(names, folder):
    command = [sys.executable, "-m", "tests.support.pretended_chains", str(folder), *names]
    done = subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=1800)
    assert not done.returncode, done.stderr[-3000:]
    for name, found in json.loads(done.stdout.splitlines()[-1]).items():
        assert found["difference"] <= 1, name
        pixels = HEIGHT * WIDTH * CHAINS[name][2] ** 2
        large = Counter(
            (direction, elements)
            for direction, elements, line in found["crossed"]
            if elements >= pixels and not line.startswith(ONCE)
        )
        assert large == {("down", pixels * 3 // (1 if name == "RGB" else 2)): FRAMES}, name


def test_frames_stay_on_the_host_where_the_memory_of_the_gpu_is_short():
    planner = Planner("cuda:0", bytes_per_pixel=3500)
    assert planner.choose_array_device((1080, 1920), Workload(1, None)) == "cuda:0"
    assert planner.choose_array_device((1080, 1920), Workload(1, 1024)) == "cuda:0"
    assert planner.choose_array_device((2160, 3840), Workload(1, 512)) is None
    assert Planner("mps", 3500).choose_array_device((1080, 1920), Workload(1, None)) is None


def test_queues_on_a_gpu_are_limited_by_its_memory(monkeypatch):
    depths = []
    monkeypatch.setattr(pipeline, "prefetch", lambda _, depth: depths.append(depth))
    model = PlainResize()
    model.has_user_code = False
    for room_gb in (60, 3, 1):
        model.planner = Planner("cuda", bytes_per_pixel=300)
        model.planner._room_bytes = room_gb << 30
        runner = pipeline.Pipeline(SimpleNamespace(upscaled_size=(1080, 1920)), None, (), model)
        runner.enqueue(iter(()), item_bytes=50 << 20, most=9)
    assert depths == [9, 2]  # and with the least memory no queue at all
