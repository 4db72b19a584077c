"""`train --check` names what limits a run, and the loop does not limit a GPU."""

import json
import subprocess
import sys

import pytest

from tests.support.train_recipes import ENVIRONMENT
from train.rate import describe_rate, find_rate
from train.settings.data import DataConfig


@pytest.mark.parametrize(
    ("workers", "trial_per_s", "expected"),
    [
        (2, 100, "20.00 samples a second, limited by the loader; raise data.workers"),
        (16, 100, "40.00 samples a second, limited by the loader; it uses all cores"),
        (2, 15, "15.00 samples a second, limited by the networks on cuda"),
        (0, 8, "8.00 samples a second, limited by the loader"),
        (0, 2, "2.00 samples a second, limited by the networks on cuda"),
    ],
)
def test_the_slower_of_loader_and_networks_is_the_limit(workers, trial_per_s, expected, monkeypatch):
    monkeypatch.setattr("train.rate.cores", lambda: 4)
    rate = find_rate(DataConfig(workers=workers), trial_per_s, sample_s=0.1, processes=1)
    assert expected in describe_rate(rate, workers, "cuda")


@pytest.mark.slow
def test_steps_never_wait_for_a_gpu(images, tmp_path):
    command = [sys.executable, "-m", "tests.support.pretended_training", images, tmp_path / "run"]
    done = subprocess.run(command, env=ENVIRONMENT, capture_output=True, text=True, timeout=600)
    assert not done.returncode, done.stderr
    assert {line.split()[0] for line in json.loads(done.stdout)} == {"up"}, done.stdout
