"""Measure each restoration control at three values, on clips with its kind of damage: one JSON line a value.

The other controls are 0.05, 0, 0 and 0.4. Figures are means over the clips. Luma is the gain over Lanczos, flicker
is relative to Lanczos's, and detail is the mean absolute gradient of luma relative to the ground truth's.
"""

import argparse
import json
import tempfile
from pathlib import Path

import numpy as np

from benchmarks.encoded_clips import CLIPS, HEIGHT, WIDTH, decoded, ground_truth, scaled
from benchmarks.restoration import SOURCES, ours, scores, stamp_of, write_damaged
from benchmarks.small_factors import Frames

DAMAGE = {
    "denoise": SOURCES["noisy"],
    "deblur": SOURCES["soft"],
    "dehalo": ("{reduce},unsharp=5:5:1.2", 20),
    "deblock": ("{reduce}", 32),
}
"""FFmpeg's filters, and the CRF of H.264 after them."""

MODELS = {2: "lite-x2", 4: "lite"}
VALUES, OTHERS = (0.1, 0.5, 0.9), "denoise=0.05,deblur=0,dehalo=0,deblock=0.4"


def detail(frames: Frames) -> float:
    luma = np.stack([frame.to_ndarray()[:HEIGHT] for frame in frames]).astype(np.float32)
    return float(sum(np.abs(np.diff(luma, axis=axis)).mean() for axis in (1, 2)))


def measure(model: str, scale: int, control: str, truth: Frames, folder: Path) -> list[tuple[float, float, float]]:
    """Return luma, flicker and detail for each value."""
    write_damaged(truth, *DAMAGE[control], low := folder / "low.mkv", scale)
    before, rows = scores(scaled(decoded(low), WIDTH, HEIGHT, "lanczos"), truth, None), []
    for value in VALUES:
        result = ours(f"{model},{OTHERS},{control}={value}", [], scale)(low)
        after = scores(result, truth, None)
        gain_db = 10 * np.log10(before["luma"] / after["luma"])
        rows.append((gain_db, after["flicker"] / before["flicker"], detail(result) / detail(truth)))
    return rows


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--scale", type=int, choices=MODELS, default=2)
    parser.add_argument("--model", help="by default the bundled one for the scale")
    parser.add_argument("--clips", nargs="+", choices=CLIPS, default=["dog", "bunny", "calendar"])
    arguments = parser.parse_args()
    scale, model = arguments.scale, arguments.model or MODELS[arguments.scale]
    truths = [ground_truth(arguments.data / CLIPS[clip]) for clip in arguments.clips]
    for control in DAMAGE:
        with tempfile.TemporaryDirectory() as folder:
            means = np.mean([measure(model, scale, control, truth, Path(folder)) for truth in truths], 0).round(2)
        for value, row in zip(VALUES, means.tolist(), strict=True):
            figures = dict(zip(("luma_db", "flicker", "detail"), row, strict=True))
            used = stamp_of(f"{model},{OTHERS},{control}={value}", scale)
            print(json.dumps({"scale": scale, "control": control, "value": value, **figures, **used}), flush=True)


if __name__ == "__main__":
    main()
