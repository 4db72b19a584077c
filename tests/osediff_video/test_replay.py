"""On a simulated GPU, replayed steps give the frames of eager ones, with few operations, whatever fails there."""

import json
import subprocess
import sys
from functools import partial

import numpy as np
import pytest
import torch

from osediff_video import upscale_frames
from osediff_video.planning.plan import VideoPlan
from tests.support.devices import CUDA
from tests.support.replay_clips import CASES, SEGMENT_FRAMES, draw_frames, load_case, run_case, write_sources
from tests.support.train_recipes import ENVIRONMENT

EAGER = "eager,x4 shots"
COUNT = "count,x4,x2"


def measure(folder, *parts):
    """Return what tests/support/pretended_replay.py finds for each part."""
    command = [sys.executable, "-m", "tests.support.pretended_replay", *parts]
    done = subprocess.run(command, cwd=folder, env=ENVIRONMENT, capture_output=True, text=True, timeout=1800)
    assert not done.returncode, done.stderr[-3000:]
    return list(json.loads(done.stdout.splitlines()[-1]).values())


def check_replayed(results):
    assert {name for name, (is_equal, replays) in results.items() if not is_equal or replays < 50} == set()


@pytest.mark.slow
def test_a_frame_is_replayed_in_few_operations_and_a_shortage_loses_none(tmp_path):
    """One process does it all, since starting one takes as long as a part."""
    parts = "mistakes", EAGER, COUNT, "ladder", "image", "owner"
    mistakes, replayed, counts, ladder, image, owner = measure(tmp_path, *parts)
    assert mistakes["kept buffer"] == "right" and mistakes["baked number"] == "wrong"
    assert "during a capture" in mistakes["wait"] and "during a capture" in mistakes["upload"]
    assert "freed" in mistakes["stale buffer"]

    check_replayed(replayed)

    for name, count in counts.items():
        assert count["operations"] <= 150 and count["waits"] <= 3 and count["driver_waits"] == 0, name

    for way, (is_complete, difference, remedies) in ladder.items():
        assert is_complete and difference < 0.1, way
        assert "without CUDA graphs" in remedies[0] and "frames in main memory" in remedies[-1], way
    assert image <= 1
    assert owner == "ndarray"


@pytest.mark.integration
@pytest.mark.ci_cases("x4")
@pytest.mark.parametrize("name", [name for name in CASES if name not in EAGER.split(",")])
def test_every_kind_of_job_is_replayed_with_the_same_bits(tmp_path, name):
    check_replayed(*measure(tmp_path, f"eager,{name}"))


@pytest.mark.slow
def test_no_wait_is_left_in_the_thread_of_jobs_that_skip_frames(tmp_path):
    [counts] = measure(tmp_path, "count,best,x4 anchors")
    assert [count["driver_waits"] for count in counts.values()] == [0, 0]


@pytest.mark.slow
@pytest.mark.parametrize("name", ["x4", "x2", "best"])
def test_a_shortage_in_any_module_gives_the_same_frames(tmp_path, name):
    [differences] = measure(tmp_path, f"short,{name},file")
    assert len(differences) > 10 and set(differences.values()) == {0}, differences


@pytest.mark.slow
def test_an_overflow_that_is_found_at_the_download_is_computed_again_in_float32(tmp_path):
    [results] = measure(tmp_path, "overflow")
    for name, (has_bits_of_immediate_checks, is_reported, error_of_stream) in results.items():
        assert has_bits_of_immediate_checks and is_reported and error_of_stream < 2, name


@pytest.mark.parametrize("device", [CUDA])
@pytest.mark.parametrize("name", CASES)
def test_a_real_gpu_replays_with_the_same_bits(tmp_path, monkeypatch, device, name):
    from image_core.device.graphs import Graphs

    write_sources(tmp_path)
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(VideoPlan, "segment_frames", SEGMENT_FRAMES)
    expected = run_case(tmp_path, name, load_case(name, device, "auto", replays=False))
    captured = []
    capture = Graphs.try_capture
    monkeypatch.setattr(Graphs, "try_capture", lambda *given: captured.append(capture(*given)) or captured[-1])
    assert np.array_equal(run_case(tmp_path, name, load_case(name, device, "auto")), expected)
    assert captured and all(captured)


@pytest.mark.parametrize("device", [CUDA])
def test_a_caller_on_its_own_stream_gets_finished_results(device):
    frames = torch.from_numpy(draw_frames("pan")).permute(0, 3, 1, 2).to(device)
    model = load_case("x2", device)
    expected = upscale_frames(frames, model=model)
    torch.cuda.synchronize()
    with torch.cuda.stream(torch.cuda.Stream()):
        assert torch.equal(upscale_frames(frames, model=model), expected)


@pytest.mark.slow
@pytest.mark.integration
@pytest.mark.parametrize("scale", [2, 4])
def test_the_default_device_of_the_caller_changes_nothing(scale):
    frames = draw_frames("short")
    run = partial(upscale_frames, frames, scale=scale, engine="torch", device="cpu", max_delay_frames=8)
    expected = list(run())
    with torch.device("meta"):  # its tensors hold no numbers
        made = list(run())
    assert np.array_equal(made, expected)


@pytest.mark.slow
@pytest.mark.integration
def test_the_default_dtype_of_the_caller_changes_nothing():
    frames = draw_frames("short")
    expected = list(upscale_frames(frames, scale=2, engine="torch", device="cpu"))
    torch.set_default_dtype(torch.bfloat16)
    try:
        made = list(upscale_frames(frames, scale=2, engine="torch", device="cpu"))
    finally:
        torch.set_default_dtype(torch.float32)
    assert np.array_equal(made, expected)
