"""Measure by how many frames `upscale_frames` lags behind a source that waits: a line for each bundled model.

The source gives its next frame only when the process is idle. The figure is the most results that were missing then.
Needs Linux.
"""

import time
from collections.abc import Iterator
from contextlib import suppress
from itertools import islice
from pathlib import Path

import cv2
import numpy as np

from image_core.images import ImageArray
from osediff_video import load_upscaler, upscale_frames

MODELS = "lite", "lite-faithful", "lite-x2", "lite-x2-faithful", "lite-x2-small", "lite-x2-fast"
BOUNDS = None, 0, 1, 2, 8
FRAMES = 64
HEIGHT = 64
WIDTH = 96
TASKS = Path("/proc/self/task")


def make_noisy_pan() -> Iterator[ImageArray]:
    """Yield frames whose noise triples in the middle, which the automatic controls have to follow."""
    draw = np.random.default_rng(0)
    scene = cv2.resize(draw.integers(40, 215, (16, 28, 3), np.uint8), (WIDTH + FRAMES, HEIGHT))
    for number in range(FRAMES):
        noise = draw.normal(0, 3 if number < FRAMES / 2 else 9, (HEIGHT, WIDTH, 3))
        yield (scene[:, number : number + WIDTH] + noise).clip(0, 255).astype(np.uint8)


def wait_until_idle() -> None:
    """Wait until no other thread has been running, or ready to run, at several looks in a row."""
    looks = 0
    while looks < 5:
        time.sleep(0.004)
        with suppress(OSError):  # a thread has just ended
            states = [(task / "stat").read_text().rpartition(")")[2].split()[0] for task in TASKS.iterdir()]
            looks = looks + 1 if states.count("R") == 1 else 0


def measure_delay(model: str, bound: int | None) -> int:
    results = 0
    delays = []

    def source() -> Iterator[ImageArray]:
        for given, frame in enumerate(islice(make_noisy_pan(), FRAMES if bound is None else bound + 10), 1):
            yield frame
            if bound is None:  # with one, the source is asked only when nothing else is left to do
                wait_until_idle()
            delays.append(given - results)

    for _ in upscale_frames(source(), model=load_upscaler(model, device="cpu"), max_delay_frames=bound):
        results += 1
    return max(delays)


if __name__ == "__main__":
    for name in MODELS:
        print(name, {bound: measure_delay(name, bound) for bound in BOUNDS}, flush=True)
