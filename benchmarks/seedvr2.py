"""Measure SeedVR2 at its published size, without its published weights.

python -m benchmarks.seedvr2 plans          # the plans for 1080p, and their peaks counted on shapes alone
python -m benchmarks.seedvr2 work           # what overlap adds, for a whole job and for --workers
python -m benchmarks.seedvr2 run FOLDER     # write 7 GB of random weights there, import them, upscale a clip
"""

import argparse
import json
import os
import subprocess
import sys
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from fractions import Fraction
from functools import partial
from itertools import product
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

import numpy as np
import torch
from torch.utils.flop_counter import FlopCounterMode

from benchmarks.sd21 import Peak
from image_core.device.memory import Size, Workload
from image_core.device.offload import place_weights
from image_core.device.tiling import Tiling
from image_core.images import LATENT_PX
from image_core.options import UpscaleOptions
from image_core.seedvr2.autoencoder import FRAMES_PER_LATENT, Autoencoder
from image_core.seedvr2.transformer import Transformer, TransformerConfig
from image_core.upscalers.seedvr2 import RESIDENT_SHARE
from image_core.upscalers.seedvr2_planner import SeedVR2Planner, pad_size
from osediff_video import Format, Frame, VideoOptions
from osediff_video.farm.board import choose_run_length
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stages.clips import Clips
from osediff_video.warmup import Driver, Link, Span
from tests.support.seedvr2_files import list_layout, write_files
from tests.support.toned_clips import TonedClips

GB = 10**9
SEGMENT_FRAMES = 100
WIDTHS = (128, 256, 512, 512)
WEIGHT_BYTES = 7_284_343_622
OTHER_VRAM = 1.3 * GB
"""Assumed for the desktop and the CUDA context."""

OTHER_RAM = 4.5 * GB
"""Assumed for the system, torch and the encoder."""

META = torch.device("meta")
Networks = tuple[Transformer, Autoencoder]


class Plan(NamedTuple):
    workload: Workload
    is_resident: bool


def build_networks(blocks: int = TransformerConfig.blocks) -> Networks:
    """Return networks without memory, in float32, so that placing them in float16 counts as a copy."""
    with META:
        return Transformer(TransformerConfig(blocks=blocks)), Autoencoder(WIDTHS)


def make_plan(size: Size, vram: int, ram: int) -> Plan:
    """Return what the planner chooses on a GPU, in float16. vram, ram: what the machine has."""
    is_resident = RESIDENT_SHARE * (vram - OTHER_VRAM) >= WEIGHT_BYTES
    free_vram = vram - OTHER_VRAM - WEIGHT_BYTES * is_resident
    free_ram = ram - OTHER_RAM - WEIGHT_BYTES * (not is_resident)
    with (
        patch("image_core.device.memory.free_bytes", lambda _: free_vram),
        patch("image_core.upscalers.seedvr2_planner.free_ram", lambda: free_ram),
    ):
        planner = SeedVR2Planner("cuda", TransformerConfig.width, WIDTHS[0], 2)
        return Plan(planner.plan(size, UpscaleOptions()), is_resident)


def find_tiles(size: Size, workload: Workload) -> tuple[Size, int]:
    """Return the size of the autoencoder's tiles in latent positions, and their number."""
    overlap = UpscaleOptions.tile_overlap_px // LATENT_PX
    grid = [side // LATENT_PX for side in pad_size(size)]
    most = (workload.tile_px or max(pad_size(size))) // LATENT_PX
    boxes = Tiling(grid[0], grid[1], most, overlap, even=True).boxes
    return boxes[0][2:], len(boxes)


@contextmanager
def count_peak() -> Iterator[Peak]:
    fused = patch("torch.nn.functional.scaled_dot_product_attention", lambda query, *_: query + 0)
    with torch.no_grad(), fused, Peak() as peak:
        yield peak


def count_peaks(size: Size, workload: Workload) -> dict[str, int]:
    """Return the bytes that each network takes on the device, with its weights while it computes."""
    transformer, autoencoder = build_networks(blocks=2)  # one of each kind of window; the others repeat them
    place = partial(place_weights, device=META, dtype=torch.float16)
    (rows, columns), _ = find_tiles(size, workload)
    frames = torch.empty(13, 3, rows * LATENT_PX, columns * LATENT_PX, device=META)
    with count_peak() as encoder, place(autoencoder.encoder):
        all(part is not None for part in autoencoder.encoder.encode_slices(frames))
    with count_peak() as decoder, place(autoencoder.decoder):
        all(part is not None for part in autoencoder.decoder.decode_slices(frames.new_empty(4, 16, rows, columns)))
    with count_peak() as blocks:
        shape = workload.batch // FRAMES_PER_LATENT + 1, 33, *(side // LATENT_PX for side in pad_size(size))
        transformer(frames.new_empty(shape), frames.new_empty(58, 5120), place)
    return {"encoder": encoder.peak, "transformer": blocks.peak, "decoder": decoder.peak}


def count_ram(size: Size, plan: Plan) -> int:
    """Return the weights that wait, a clip in float32, three copies of one tile of it, and two clips of source."""
    height, width = pad_size(size)
    (rows, columns), _ = find_tiles(size, plan.workload)
    frame = 12 * (height * width + 3 * rows * columns * LATENT_PX**2) + 2 * 4.5 * size[0] * size[1] / 4
    return round(WEIGHT_BYTES * (not plan.is_resident) + plan.workload.batch * frame)


def show(**row: object) -> None:
    sys.stdout.write(json.dumps(row) + "\n")


def show_plans() -> None:
    for size, vram, ram in [((1080, 1920), gb, 16) for gb in (8, 12, 24)] + [
        ((2160, 3840), 8, 16),
        ((2160, 3840), 24, 32),
    ]:
        plan = make_plan(size, vram << 30, ram << 30)
        peaks = {name: round(peak / GB, 2) for name, peak in count_peaks(size, plan.workload).items()}
        tile, tiles = find_tiles(size, plan.workload)
        show(
            size=size, vram_gib=vram, ram_gib=ram, clip=plan.workload.batch, tile=[LATENT_PX * side for side in tile],
            tiles=tiles, weights="GPU" if plan.is_resident else "RAM", peak_gb=peaks,
            ram_gb=round(count_ram(size, plan) / GB, 1),
        )  # fmt: skip


@torch.no_grad()
def show_work() -> None:
    transformer, autoencoder = build_networks()
    parts = {
        "encoder": lambda: list(autoencoder.encoder.encode_slices(torch.empty(65, 3, 512, 512, device=META))),
        "transformer": lambda: transformer(
            torch.empty(17, 33, 64, 64, device=META), torch.empty(58, 5120, device=META)
        ),
        "decoder": lambda: list(autoencoder.decoder.decode_slices(torch.empty(17, 16, 64, 64, device=META))),
    }
    gmac = {}
    for name, call in parts.items():
        with FlopCounterMode(display=False) as counter:
            call()
        gmac[name] = round(counter.get_total_flops() / 2e9 / (65 * 512**2 / 1e6))
    show(gmac_per_megapixel=gmac)
    decoding = gmac["decoder"] / sum(gmac.values())
    for count, workers in product((400, 1500, 3300, 7500, 15000), (1, 2, 4, 8)):
        length = SEGMENT_FRAMES * choose_run_length(count // SEGMENT_FRAMES, SEGMENT_FRAMES, workers)
        work = count_work(count, length)
        frames = (1 - decoding) * work["restored"] + decoding * work["decoded"]
        show(frames=count, workers=workers, frames_per_task=length, work=round(frames / count, 2))


def count_work(count: int, task_frames: int) -> Counter[str]:
    """Return how many frames are restored and decoded for a video of one scene that is split into tasks."""
    source = Format(2, 2, 8, Fraction(25), Fraction(1, 25))
    frames = [Frame(np.zeros((2, 2, 3), np.uint8), index, index=index) for index in range(count)]
    model = TonedClips()
    stage = Clips(SceneOverrides((), VideoOptions(), model), source, source.size)
    for start in range(0, count, task_frames):
        needed = frames[max(0, start - stage.context) : start + task_frames + stage.lookahead]
        span = Span(start, start + task_frames, SEGMENT_FRAMES)
        list(Driver(Link(stage, span, source), iter(needed)).results())
    return model.work


def measure_command(*words: object) -> None:
    began = time.monotonic()
    process = subprocess.Popen([sys.executable, "-m", "cli", *map(str, words)])
    _, status, usage = os.wait4(process.pid, 0)
    seconds = round(time.monotonic() - began)
    show(command=words[0], status=status, seconds=seconds, cpu_s=round(usage.ru_utime), peak_gb=usage.ru_maxrss / 1e6)


def run_full_size(folder: Path) -> None:
    folder.mkdir(exist_ok=True)
    writer = torch.multiprocessing.get_context("spawn").Process(  # or its memory would count in the commands'
        target=write_files, args=(folder, list_layout(TransformerConfig(), WIDTHS), torch.float16)
    )
    writer.start()
    writer.join()
    files = [word for path in sorted(folder.iterdir()) for word in ("--weights", path)]
    measure_command("models", "import", *files, "--output", folder / "model")
    options = "--model", folder / "model", "--scale", "1", "--end", "0.2", "--device", "cpu"
    measure_command("upscale", "samples/clip.mp4", "-o", folder / "clip.mkv", *options)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=("plans", "work", "run"))
    parser.add_argument("folder", type=Path, nargs="?")
    arguments = parser.parse_args()
    parts = {"plans": show_plans, "work": show_work, "run": partial(run_full_size, arguments.folder)}
    parts[arguments.part]()


if __name__ == "__main__":
    main()
