"""Measure how busy the default chain keeps a pretended GPU, and the CPU time of each part. Prints JSON lines.

A clip is reduced to 640x480 and upscaled to 1440x1080. The loader, the planner, the transfers, the stages and the
encoder are real. Only the network is not: it sleeps, and adds noise so that the later stages have detail to work on.
`busy` is its share of the time from the start of its first call to the end of its last. `busy_to_end` includes what
follows: the last frames, muxing and verification. Nothing here says how fast a real GPU is.

`parts` has the CPU seconds a frame of each stage. "other" is mainly the encoder; it includes the threads that libraries
start for a stage, unless OMP_NUM_THREADS is 1.
"""

import argparse
import json
import resource
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from itertools import pairwise
from pathlib import Path
from statistics import median
from typing import Any, ClassVar

from tests.support import pretended

pretended.install("cuda")  # before the project is imported

import cv2  # noqa: E402
import torch  # noqa: E402
from torch import Tensor, nn  # noqa: E402

from benchmarks.support.low_quality import good_frames  # noqa: E402
from image_core.device.own_process import keep_memory, take_long_turns  # noqa: E402
from image_core.device.tiling import starts  # noqa: E402
from image_core.models.importers.osediff import import_official  # noqa: E402
from image_core.upscalers import adcsr  # noqa: E402
from image_core.upscalers.interface import Upscaler  # noqa: E402
from image_core.upscalers.load import load_bundle  # noqa: E402
from osediff_video import UpscaleOptions, upscale  # noqa: E402
from osediff_video.stages.temporal.filter import TemporalFilter  # noqa: E402
from osediff_video.stages.temporal.links import LinkFrames  # noqa: E402
from osediff_video.stages.upscale.stage import Detail  # noqa: E402
from osediff_video.warmup import Run  # noqa: E402
from tests.support import tiny_models  # noqa: E402
from tests.support.media_files import write_video  # noqa: E402
from tests.support.tiny_successors import write_adcsr  # noqa: E402

CLIP = "video/clips/sam2_01_dog.mp4"
HEIGHT, WIDTH, SCALE = 480, 640, 2.25
NOISE = 0.03

IN_HELPER_THREADS = (
    (Detail, "prepare_call", "preparing"),
    (Detail, "finish_batch", "finishing"),
    (TemporalFilter, "filter_group", "TemporalFilter"),
    (LinkFrames, "link_pair", "LinkFrames"),
)


class Parts(threading.local):
    """Add up the CPU time of all threads by part. A part that is entered within another stops that one's clock."""

    seconds: ClassVar[Counter[str]] = Counter()
    name = ""
    since = 0.0

    def switch(self, name: str) -> str:
        now = time.thread_time()
        before = self.name
        if before:
            self.seconds[before] += now - self.since  # type: ignore[assignment]
        self.name = name
        self.since = now
        return before

    @contextmanager
    def count(self, name: str) -> Iterator[None]:
        before = self.switch(name)
        try:
            yield
        finally:
            self.switch(before)

    def watch_chain(self) -> None:
        peek = Run.peek

        def counted_peek(run: Run) -> Any:
            with self.count(run.link.stage.name):
                return peek(run)

        Run.peek = counted_peek  # type: ignore[method-assign, assignment]
        for stage, method, name in IN_HELPER_THREADS:
            if hasattr(stage, method):  # an earlier checkout lacks some
                setattr(stage, method, self.count(name)(getattr(stage, method)))


PARTS = Parts()


class Device:
    """Record when the network runs. frame_s: how long it takes for a frame."""

    def __init__(self, frame_s: float) -> None:
        self.frame_s = frame_s
        self.calls: list[tuple[float, float]] = []
        self.noise = NOISE * torch.randn(2048, 2048, 3, generator=torch.Generator().manual_seed(0)).cuda()

    @contextmanager
    def compute(self, frames: float) -> Iterator[None]:
        """Take the time of so many frames. Should a loaded machine need longer, the excess counts as idle."""
        began = time.monotonic()
        with PARTS.count("network"):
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
        return load_bundle(bundle, options, device="cuda", dtype="float16", module=SleepingAdcSR(device))
    base = tiny_models.write_base(folder / "base")
    bundle = import_official(base, tiny_models.write_weights(base, folder / "osediff.pkl"), folder / name, merge=True)
    model: Any = load_bundle(bundle, options, device="cuda", dtype="float16")

    def decode(_: None, images: Tensor, __: object) -> Tensor:
        with device.compute(len(images)):
            return device.add_noise(images)

    model.network.predict_clean = lambda *_: None
    model.network.decode = decode
    return model


def write_source(data: Path, path: Path, count: int) -> Path:
    frames = [cv2.resize(frame, (WIDTH, HEIGHT), None, 0, 0, cv2.INTER_AREA) for frame in good_frames(data / CLIP, 24)]
    cycle = frames + frames[-2:0:-1]
    images = [cycle[index % len(cycle)] for index in range(count)]
    return write_video(path, [512 * index for index in range(count)], images=images, size=(HEIGHT, WIDTH))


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
        source = write_source(given.data, folder / "in.mp4", given.frames)
        model = load_model(given.model, folder, device, given.batch)
        PARTS.watch_chain()
        cpu_before = time.process_time()
        upscale(source, folder / "out.mp4", model=model)
        ended = time.monotonic()
        cpu_s = time.process_time() - cpu_before - PARTS.seconds.pop("network")
    parts = {**PARTS.seconds, "other": cpu_s - PARTS.seconds.total()}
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
        "cpu_s_per_frame": round(cpu_s / given.frames, 3),
        "parts": {name: round(seconds / given.frames, 3) for name, seconds in parts.items()},
        "peak_mb": resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1000,
    }
    print(json.dumps(row))


if __name__ == "__main__":
    main()
