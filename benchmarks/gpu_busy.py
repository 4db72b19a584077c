"""Measure how busy the default chain keeps a simulated GPU whose frames return to the host, as on Apple's.

A clip is reduced to 640x480 and upscaled to 1440x1080. The loader, the planner, the transfers, the stages and the
encoder are real. Only the network is not: it sleeps, and adds noise so that the later stages have detail to work on.
`busy` is its share of the time from the start of its first call to the end of its last. `busy_to_end` includes what
follows: the last frames, muxing and verification. Nothing here says how fast a real GPU is.
"""

import argparse
import json
import resource
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import pairwise
from pathlib import Path
from statistics import median
from typing import Any

from tests.support import pretended

pretended.install("mps")  # before the project is imported

import torch  # noqa: E402
from torch import Tensor, nn  # noqa: E402

from benchmarks.support.low_quality import write_reduced  # noqa: E402
from image_core.device.own_process import keep_memory, take_long_turns  # noqa: E402
from image_core.device.tiling import starts  # noqa: E402
from image_core.models.importers.osediff import import_official  # noqa: E402
from image_core.upscalers import adcsr  # noqa: E402
from image_core.upscalers.interface import Upscaler  # noqa: E402
from image_core.upscalers.load import load_bundle  # noqa: E402
from osediff_video import UpscaleOptions, upscale  # noqa: E402
from tests.support import tiny_models  # noqa: E402
from tests.support.tiny_successors import write_adcsr  # noqa: E402

CLIP = "video/clips/sam2_01_dog.mp4"
HEIGHT, WIDTH, SCALE = 480, 640, 2.25
NOISE = 0.03


class Device:
    """Record when the network runs. frame_s: how long it takes for a frame."""

    def __init__(self, frame_s: float) -> None:
        self.frame_s = frame_s
        self.calls: list[tuple[float, float]] = []
        self.noise = NOISE * torch.randn(2048, 2048, 3, generator=torch.Generator().manual_seed(0)).to("mps")

    @contextmanager
    def compute(self, frames: float) -> Iterator[None]:
        """Take the time of so many frames. Should a loaded machine need longer, the excess counts as idle."""
        began = time.monotonic()
        yield
        end = began + frames * self.frame_s
        time.sleep(max(0, end - time.monotonic()))
        self.calls.append((began, end))

    def add_noise(self, images: Tensor) -> Tensor:
        top = 7 * len(self.calls) % 512
        return images + self.noise[top : top + images.shape[2], : images.shape[3]].permute(2, 0, 1)


class SleepingAdcSR(nn.Module):
    decoder = unet = None

    def __init__(self, device: Device) -> None:
        super().__init__()
        self.device = device
        overlap = UpscaleOptions().tile_overlap_px // adcsr.SCALE
        self.frame_tiles = len(starts(HEIGHT, adcsr.TILE, overlap)) * len(starts(WIDTH, adcsr.TILE, overlap))

    def forward(self, tiles: Tensor) -> Tensor:
        with self.device.compute(len(tiles) / self.frame_tiles):
            return self.device.add_noise(nn.functional.interpolate(tiles, scale_factor=adcsr.SCALE))


def load_model(name: str, folder: Path, device: Device, batch: int | None) -> Upscaler:
    options = UpscaleOptions(SCALE, batch=batch)
    if name == "adcsr":
        bundle = write_adcsr(folder / name)
        return load_bundle(bundle, options, device="mps", dtype="float16", module=SleepingAdcSR(device))
    base = tiny_models.write_base(folder / "base")
    bundle = import_official(base, tiny_models.write_weights(base, folder / "osediff.pkl"), folder / name, merge=True)
    model: Any = load_bundle(bundle, options, device="mps", dtype="float16")

    def decode(_: None, images: Tensor, __: object) -> Tensor:
        with device.compute(len(images)):
            return device.add_noise(images)

    model.network.predict_clean = lambda *_: None
    model.network.decode = decode
    return model


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--model", choices=("sd21", "adcsr"), default="sd21", help="whose path the frames take")
    parser.add_argument("--frames", type=int, default=120)
    parser.add_argument("--seconds", type=float, default=0.6, help="of the GPU for a frame")
    parser.add_argument("--batch", type=int, help="in place of the planned one")
    given = parser.parse_args()
    keep_memory()  # as the commands do
    take_long_turns()
    device = Device(given.seconds)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        source = write_reduced(given.data / CLIP, folder / "in.mp4", (HEIGHT, WIDTH), given.frames)
        model = load_model(given.model, folder, device, given.batch)
        upscale(source, folder / "out.mp4", model=model)
        ended = time.monotonic()
    busy_s = sum(end - began for began, end in device.calls)
    gaps_ms = [1e3 * (later[0] - earlier[1]) for earlier, later in pairwise(device.calls)]
    row = {
        "model": given.model,
        "frames": given.frames,
        "batch": model.scheduler.workload_for(1080, 1440).batch,
        "busy": round(busy_s / (device.calls[-1][1] - device.calls[0][0]), 3),
        "busy_to_end": round(busy_s / (ended - device.calls[0][0]), 3),
        "median_gap_ms": round(median(gaps_ms)),
        "longest_gaps_ms": [round(gap) for gap in sorted(gaps_ms)[-5:]],
        "peak_mb": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1000,
    }
    print(json.dumps(row))


if __name__ == "__main__":
    main()
