"""Measure what the restoration network gains over the small one on sources that are only compressed.

Prints a JSON line for each clip and CRF: the damage found, whether `auto` restores, and the gains in dB and in
percent of LPIPS. Then the means and medians on each side of that choice.
"""

import argparse
import json
import tempfile
from itertools import product
from pathlib import Path

import numpy as np

from benchmarks.small_factors import VIDEO, mean_and_median, perceptual_distance
from benchmarks.support.encoded_clips import CLIPS, HEIGHT, Case, decoded, ground_truth, write_reduced
from image_core.options.controls import CALIBRATIONS, Controls
from image_core.upscalers.interface import Upscaler
from osediff_video import Encoding, UpscaleOptions, VideoOptions, load_upscaler, upscale
from osediff_video.pipeline.damage import find_damage
from osediff_video.sources.open import open_source

FRAMES = 10


def score(low: Path, truth: list, model: Upscaler, controls: Controls) -> np.ndarray:
    model = model.with_options(UpscaleOptions(model.options.scale, **controls._asdict()))
    options = {"video": VideoOptions(**VIDEO), "encoding": Encoding("ffv1", pix_fmt="yuv420p"), "overwrite": True}
    made = decoded(upscale(low, low.with_name("made.mkv"), model=model, **options).target)
    errors = [a.to_ndarray().astype(np.float32) - b.to_ndarray() for a, b in zip(made, truth, strict=True)]
    return np.array([np.square(errors)[:, :HEIGHT].mean(), perceptual_distance(made[-2], truth[-2])])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--scale", type=int, choices=(2, 4), default=2)
    parser.add_argument("--crf", type=int, nargs="+", default=[23, 28, 34])
    given, rows = parser.parse_args(), []
    model = load_upscaler("lite" if given.scale == 4 else "lite-x2", UpscaleOptions(given.scale))
    calibration = CALIBRATIONS[f"x{given.scale}"]
    truths = {clip: ground_truth(given.data / path)[:FRAMES] for clip, path in CLIPS.items()}
    for crf, (clip, truth) in product(given.crf, truths.items()):
        with tempfile.TemporaryDirectory() as folder:
            write_reduced(truth, Case(given.scale, "libx264", crf), low := Path(folder, "low.mkv"))
            found = find_damage(open_source(low, VideoOptions(**VIDEO))[0], model.estimator) or Controls()
            error, lpips = score(low, truth, model, calibration.controls(found)) / score(low, truth, model, Controls())
        gains = {"luma": round(-10 * np.log10(error), 2), "lpips": round(100 * lpips - 100, 1)}
        rows.append({"clip": clip, "crf": crf, "found": found, "restores": not calibration.is_clean(found), **gains})
        print(json.dumps(rows[-1]), flush=True)
    for restores in {row["restores"] for row in rows}:
        own = [row for row in rows if row["restores"] == restores]
        gains = {name: mean_and_median([row[name] for row in own]) for name in ("luma", "lpips")}
        print(json.dumps({"restores": restores, "cases": len(own), **gains}))


if __name__ == "__main__":
    main()
