"""Time the CPU backends against the kernel: one frame of 320x180 to 1280x720, CPU time on one thread, in turns.

    python -m benchmarks.backends [--engine ENGINE...] [--model MODEL...]

For openvino and openvino-int8, run this file with a checkout of 0.4.0 on PYTHONPATH, and OpenVINO installed.
Prints a row for each model and backend, with the median and the range of its time over the kernel's.
"""

import argparse
import json
import statistics
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

import numpy as np
import torch
from PIL import Image

from image_core.backends.tuned import processor
from osediff_video import load_upscaler

SAMPLE = Path(__file__).parents[1] / "samples" / "camera.png"


def rows(model: str, engines: Sequence[str], rounds: int) -> Iterator[dict[str, object]]:
    image = np.asarray(Image.open(SAMPLE).convert("RGB").resize((320, 180)))
    upscalers = {"kernel": load_upscaler(model, device="cpu", engine="kernel")}
    for engine in engines:
        engine, _, precision = engine.partition(":")
        upscalers[f"{engine} {precision}".strip()] = load_upscaler(
            model, device="cpu", engine=engine, precision=precision or "auto"
        )
    seconds: dict[str, list[float]] = {name: [] for name in upscalers}
    for _ in range(1 + rounds):  # the first warms up
        for name, upscaler in upscalers.items():
            began = time.process_time()
            upscaler([image])
            seconds[name].append(time.process_time() - began)
    for name in list(upscalers)[1:]:
        ratios = [own / kernel for own, kernel in zip(seconds[name][1:], seconds["kernel"][1:], strict=True)]
        found = {"time": statistics.median(ratios), "least": min(ratios), "most": max(ratios)}
        found["kernel_s"] = statistics.median(seconds["kernel"][1:])
        yield {"model": model, "backend": name, "cpu": processor(), **{k: round(v, 3) for k, v in found.items()}}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--engine", nargs="+", default=["torch:fp32", "torch:bf16"], metavar="ENGINE[:PRECISION]")
    parser.add_argument("--model", nargs="+", default=["lite", "lite-faithful"])
    parser.add_argument("--rounds", type=int, default=9)
    arguments = parser.parse_args()
    torch.set_num_threads(1)
    for model in arguments.model:
        for row in rows(model, arguments.engine, arguments.rounds):
            print(json.dumps(row), flush=True)


if __name__ == "__main__":
    main()
