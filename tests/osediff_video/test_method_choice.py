"""What `--temporal auto` stands for, how a job reports it, `--batch` on a CPU, and the GPU that a job records."""

import json
import subprocess
import sys
from types import SimpleNamespace

import numpy as np
import pytest
from click.testing import CliRunner

from cli.main import cli
from image_core.upscalers.one_step import OneStepUpscaler
from osediff_video.job.manifest import Manifest
from osediff_video.workflow.cluster.machines import Machines
from osediff_video.workflow.restore.comparing import Comparison
from osediff_video.workflow.restore.settings import Settings
from tests.support.media_files import read, sample_image, write_video
from tests.support.train_recipes import ENVIRONMENT


@pytest.fixture
def clip(tmp_path):
    scene = sample_image(0, 24, 64)
    images = [np.ascontiguousarray(scene[:, number : number + 32]) for number in range(18)]
    return write_video(tmp_path / "in.mkv", [512 * number for number in range(18)], images=images, size=(24, 32))


def run(clip, name, *options):
    words = ["upscale", str(clip), "-o", str(clip.with_name(name)), "--codec", "ffv1", "--device", "cpu", *options]
    outcome = CliRunner().invoke(cli, words)
    assert outcome.exit_code == 0, outcome.output
    return outcome.output


@pytest.mark.slow
def test_on_a_gpu_lite_blends_the_latent_of_every_frame_and_a_job_keeps_that(tmp_path):
    command = [sys.executable, "-m", "tests.support.pretended_method"]
    done = subprocess.run(command, cwd=tmp_path, env=ENVIRONMENT, capture_output=True, text=True, timeout=600)
    assert not done.returncode, done.stderr[-3000:]
    found = json.loads(done.stdout.splitlines()[-1])

    began, resumed, at_x2 = (line for line in found["said"] if line.startswith("device "))
    assert began == "device a pretended card, batch 1, model on every frame, temporal latent"
    assert resumed == began.replace("pretended", "small")
    assert any("gpu was a pretended card, is a small card" in line for line in found["said"])
    assert max(found["batches"]) == 1 and sum(found["batches"]) >= 24
    assert found["stored"] == ["latent", "a pretended card"]
    assert found["resumed"] == 24 and found["counts"]

    assert at_x2.endswith("temporal pixel")
    assert {name for name, line in found["choices"].items() if not line.endswith("temporal pixel")} == set()
    assert "anchor frames" in found["choices"]["small card"]


@pytest.mark.slow
@pytest.mark.integration
def test_a_cpu_obeys_the_batch_and_keeps_its_bits(clip, monkeypatch):
    batches = []
    forward = OneStepUpscaler.forward

    def count(model, batch):
        batches.append(len(batch.requests))
        return forward(model, batch)

    monkeypatch.setattr(OneStepUpscaler, "forward", count)
    assert "device cpu, batch 1, model on anchor frames, temporal pixel" in run(clip, "single.mkv")
    calls = len(batches)
    assert set(batches) == {1}

    batches.clear()
    assert "device cpu, batch 3," in run(clip, "batched.mkv", "--batch", "3")
    assert max(batches) == 3 and sum(batches) == calls
    single, batched = ([frame.image for frame in read(clip.with_name(name))] for name in ("single.mkv", "batched.mkv"))
    assert np.array_equal(single, batched)


def test_machines_with_different_gpus_do_not_share_a_job():
    first, second = (Manifest({}, {"device": "cuda", "gpu": name}) for name in ("NVIDIA L4", "Tesla T4"))
    assert first.changes(second) == ["gpu was NVIDIA L4, is Tesla T4"]
    assert not first.changes(second, mixed=True)
    assert not Manifest({}, {"device": "cuda"}).changes(second)  # begun before the GPU was recorded

    machines = Machines(mixed=False, torch="2.16.0")
    assert machines.judge(first.computation) is None
    assert "Tesla T4" in machines.judge(second.computation)


def test_a_result_for_which_the_web_ui_named_the_former_default_counts():
    former = Settings(values={"temporal": "pixel", "temporal_strength": 0.5})
    fingerprint = former.compute_fingerprint(is_photo=False)
    record = SimpleNamespace(fingerprint=fingerprint, corrections={}, options=[], settings={}, model_name="auto-crisp")
    assert Comparison(Settings(values={"temporal_strength": 0.5})).has_settings(record, is_photo=False)
    assert not Comparison(Settings(values={"temporal_strength": 0.6})).has_settings(record, is_photo=False)
