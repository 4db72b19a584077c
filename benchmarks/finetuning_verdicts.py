"""Check the verdicts of short `finetune` runs on photographs that they never saw, and look for a pattern in skies.

Each run adapts `lite` to 20 other photographs, without pairs, for a fixed number of steps. It is then compared with
`lite` on 24 further photographs, whose sources are simulated as in training, or only reduced by bicubic.
For another release, run this file by its path, with that checkout in PYTHONPATH. Finished runs are reused.
"""

import argparse
import json
import shutil
import time
from collections.abc import Sequence
from pathlib import Path
from unittest.mock import patch

import cv2
import numpy as np

from image_core.bundle import read_bundle
from image_core.images import ImageArray, resize_bicubic
from osediff_video import UpscaleOptions, load_upscaler, upscale_image
from train.data.reader import read_training_image
from train.data.tuning.simulate import simulate_source
from train.finetune import finetune
from train.settings.read import load_recipe

SCALE = 4
RUN_PHOTOGRAPHS = 20
UNSEEN_PHOTOGRAPHS = 24
UNSEEN_PX = 384

SKIES = {"kodim21": (8, 440), "kodim19": (8, 8), "kodim16": (8, 300)}
SKY_PX = 96
"""The top and left of a square of sky in photographs that no run sees, and its side."""

PERIOD_PX = 8


def list_photographs(data: Path) -> list[Path]:
    paths = [*data.glob("val/kodak24/*.png"), *data.glob("train/cid22*"), *data.glob("train/clic*")]
    paths = sorted(path for path in paths if path.stem not in SKIES)
    return [paths[number] for number in np.random.default_rng(0).permutation(len(paths))]


def train_for_steps(high: Path, bundle: Path, steps: int, low: Path | None = None) -> float:
    """Run `finetune` with a schedule that does not depend on the machine's load. Returns the CPU minutes."""
    began = time.process_time()
    with patch("train.finetune.api.FineTuning.fit_steps", lambda *_: steps):
        finetune(high, bundle, low=low, minutes=600)
    return (time.process_time() - began) / 60


def reduce_image(image: ImageArray) -> ImageArray:
    return resize_bicubic(image, len(image) // SCALE, image.shape[1] // SCALE)


def upscale_all(model: str, sources: Sequence[ImageArray]) -> list[ImageArray]:
    upscaler = load_upscaler(model, UpscaleOptions(SCALE))
    return [upscale_image(source, model=upscaler) for source in sources]


def measure_psnr(model: str, sources: Sequence[ImageArray], truths: Sequence[ImageArray]) -> np.ndarray:
    errors = np.float32(upscale_all(model, sources)) - truths
    return 10 * np.log10(255**2 / np.square(errors).mean((1, 2, 3)))


def measure_pattern(model: str, data: Path) -> float:
    """Return the RMS, in code values, of what repeats every `PERIOD_PX` pixels in the skies."""
    sources = [reduce_image(read_training_image(data / f"val/kodak24/{name}.png")) for name in SKIES]
    amplitudes = []
    for result, (top, left) in zip(upscale_all(model, sources), SKIES.values(), strict=True):
        detail = result - cv2.blur(result.astype(np.float32), (PERIOD_PX + 1, PERIOD_PX + 1))
        blocks = detail[top : top + SKY_PX, left : left + SKY_PX].reshape(
            -1, PERIOD_PX, SKY_PX // PERIOD_PX, PERIOD_PX, 3
        )
        amplitudes.append(blocks.mean((0, 2)).std((0, 1)).mean())
    return round(float(np.mean(amplitudes)), 3)


def describe_gains(gains: np.ndarray) -> dict[str, object]:
    figures = {"median": np.median(gains), "mean": np.mean(gains)}
    return {key: round(float(value), 2) for key, value in figures.items()} | {"better": int(sum(gains > 0))}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path)
    parser.add_argument("--data", type=Path, required=True)
    parser.add_argument("--runs", type=int, default=10)
    parser.add_argument("--steps", type=int, default=88)
    given = parser.parse_args()
    photographs = list_photographs(given.data)
    truths = [read_training_image(path)[:UNSEEN_PX, :UNSEEN_PX] for path in photographs[-UNSEEN_PHOTOGRAPHS:]]
    data = load_recipe(Path("finetune")).data
    rng = np.random.default_rng(1)
    sources = {
        "simulated": [simulate_source(truth[None], SCALE, data, rng)[0] for truth in truths],
        "bicubic": [reduce_image(truth) for truth in truths],
    }
    start = {kind: measure_psnr("lite", lows, truths) for kind, lows in sources.items()}
    print(json.dumps({"model": "lite", "pattern": measure_pattern("lite", given.data)}))
    for run in range(given.runs):
        high = given.folder / f"photographs-{run}"
        bundle = given.folder / f"model-{run}"
        high.mkdir(parents=True, exist_ok=True)
        for number, path in enumerate(photographs[run * RUN_PHOTOGRAPHS :][:RUN_PHOTOGRAPHS]):
            shutil.copyfile(path, high / f"{number:02d}{path.suffix}")
        minutes = None if bundle.exists() else round(train_for_steps(high, bundle, given.steps), 2)
        gains = {kind: measure_psnr(str(bundle), lows, truths) - start[kind] for kind, lows in sources.items()}
        row = {"model": bundle.name, "cpu_minutes": minutes, "verdict": read_bundle(bundle).config.card["measured"]}
        row |= {kind: describe_gains(values) for kind, values in gains.items()}
        print(json.dumps(row | {"pattern": measure_pattern(str(bundle), given.data)}), flush=True)


if __name__ == "__main__":
    main()
