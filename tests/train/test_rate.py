"""`train --check` names what limits a run."""

import pytest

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
