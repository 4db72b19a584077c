"""Find how many samples a second a run learns from, and what limits that."""

import statistics
import time
from typing import Any, NamedTuple

from torch.utils.data import Dataset

from image_core.device.processor import cores
from train.settings.data import DataConfig

MOST_TIMED_SAMPLES = 9


class Rate(NamedTuple):
    """Hold the samples a second of a run, those that its loader can supply, and whether that is the limit."""

    samples_per_s: float
    loader_per_s: float
    is_loader_limit: bool


def time_sample(samples: Dataset[Any], count: int) -> float:
    """Return the median seconds that one core needs for a sample, of the first `count` at most."""
    seconds = []
    for number in range(min(count, MOST_TIMED_SAMPLES)):
        start = time.perf_counter()
        samples[number]
        seconds.append(time.perf_counter() - start)
    return statistics.median(seconds)


def find_rate(data: DataConfig, trial_per_s: float, sample_s: float, processes: int) -> Rate:
    """Return the rate of a long run. A short trial does not show a slow loader, since workers prepare samples ahead."""
    loader_per_s = processes * max(1, min(data.workers, cores())) / sample_s
    if data.workers:
        return Rate(min(trial_per_s, loader_per_s), loader_per_s, loader_per_s < trial_per_s)
    takes_most_time = loader_per_s < 2 * trial_per_s  # without workers, loading is a part of each step
    return Rate(min(trial_per_s, loader_per_s), loader_per_s, takes_most_time)


def describe_rate(rate: Rate, workers: int, device: str) -> str:
    line = f"rate: {rate.samples_per_s:.2f} samples a second, limited by"
    if not rate.is_loader_limit:
        return f"{line} the networks on {device}; the loader can supply {rate.loader_per_s:.2f}"
    advice = "raise data.workers" if workers < cores() else "it uses all cores"
    return f"{line} the loader; {advice}"
