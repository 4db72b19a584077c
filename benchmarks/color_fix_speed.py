"""Time the colour fixes of whole images against those of single planes, in turns. Prints JSON lines.

Up to 0.8.0, every model fixed an image plane by plane. Times are medians of CPU time, and differences are in 8-bit code
values. The result is a photograph with a cast and noise.
"""

import argparse
import json
import time
from pathlib import Path

import numpy as np
from PIL import Image

from image_core.images import Values
from image_core.upscalers.arrays import fix_colors, upsample
from tests.support.colors import fix_each_plane

PHOTOGRAPH = Path(__file__).parents[1] / "tests/guards/building.png"
SIZES = (1080, 1440), (1080, 1920), (1920, 2560)


def compare_fix(fix: str, size: tuple[int, int], turns: int) -> dict[str, object]:
    reference = upsample(np.asarray(Image.open(PHOTOGRAPH).convert("RGB")), size)
    noise = np.random.default_rng(0).standard_normal(reference.shape, np.float32)
    drawn = (0.9 * reference + 0.03 * noise + np.array([0.04, 0, -0.03], np.float32)).clip(-1, 1)
    ways = {"planes": fix_each_plane, "image": fix_colors}
    seconds: dict[str, list[float]] = {name: [] for name in ways}
    results: dict[str, Values] = {}
    for _ in range(turns):
        for name, way in ways.items():
            results[name] = drawn.copy()
            began = time.process_time()
            way(results[name], reference, fix, False)
            seconds[name].append(time.process_time() - began)
    ratios = np.divide(seconds["planes"], seconds["image"])
    return {
        "fix": fix,
        "size": f"{size[1]}x{size[0]}",
        **{f"{name}_ms": round(1e3 * float(np.median(each)), 1) for name, each in seconds.items()},
        "median_ratio": round(float(np.median(ratios)), 1),
        "mean_ratio": round(float(ratios.mean()), 1),
        "largest_difference": round(127.5 * float(np.abs(results["planes"] - results["image"]).max()), 5),
    }


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--turns", type=int, default=9)
    turns = parser.parse_args().turns
    for fix in ("adain", "wavelet"):
        for size in SIZES:
            print(json.dumps(compare_fix(fix, size, turns)), flush=True)


if __name__ == "__main__":
    main()
