"""Measure SeedVR2 at its published size, without its published weights.

python -m benchmarks.seedvr2 plans          # plans by card and free RAM, with their peaks counted on shapes alone
python -m benchmarks.seedvr2 work           # what overlap adds, for a whole job and for --workers
python -m benchmarks.seedvr2 run FOLDER     # write 7 GB of random weights there, import them, upscale a clip
python -m benchmarks.seedvr2 load FOLDER    # after `run`: the memory and the file mappings of loading; Linux only
"""

import argparse
import json
import os
import subprocess
import sys
import threading
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from fractions import Fraction
from functools import cache, partial
from itertools import product
from pathlib import Path
from types import SimpleNamespace
from typing import NamedTuple
from unittest.mock import patch

import numpy as np
import psutil
import torch
from torch.utils.flop_counter import FlopCounterMode

from benchmarks.sd21 import Peak
from image_core.device.memory import Size, Workload
from image_core.device.offload import IN_FILE, Room, WeightStore, place_weights
from image_core.device.peak_memory import peak_ram
from image_core.images import LATENT_PX
from image_core.models.importers.seedvr2 import list_parts
from image_core.networks.seedvr2.autoencoder import FRAMES_PER_LATENT, Autoencoder
from image_core.networks.seedvr2.transformer import Transformer, TransformerConfig
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.by_name import load_upscaler
from image_core.upscalers.seedvr2_planner import SeedVR2Planner, list_tiles, pad_size
from osediff_video import Format, Frame, VideoOptions
from osediff_video.shots.overrides import SceneOverrides
from osediff_video.stages.clips import ClipGrid, Clips
from osediff_video.warmup import Driver, Link, Span
from osediff_video.workflow.cluster.board import choose_run_length
from tests.support.seedvr2_files import list_layout, write_files
from tests.support.toned_clips import TonedClips

GB = 10**9
SEGMENT_FRAMES = 100
WIDTHS = (128, 256, 512, 512)
OTHER_VRAM = 1.3 * GB
"""Assumed for the desktop and the CUDA context."""

FULL_HD = (1080, 1920)
OPTIONS = UpscaleOptions()
META = torch.device("meta")
Networks = tuple[Transformer, Autoencoder]


class Plan(NamedTuple):
    """Hold a workload, and the bytes of weights in each place."""

    workload: Workload
    on_device: int
    in_ram: int
    in_file: int


def build_networks(blocks: int = TransformerConfig.blocks) -> Networks:
    """Return networks without memory, in float32, so that placing them in float16 counts as a copy."""
    with META:
        return Transformer(TransformerConfig(blocks=blocks)), Autoencoder(WIDTHS)


@cache
def build_store(device: str) -> WeightStore:
    """Return the parts of the published model, which cannot be read."""
    transformer, autoencoder = build_networks()
    weights = SimpleNamespace(dtype=torch.float16)
    return WeightStore([*list_parts(autoencoder, weights), *list_parts(transformer, weights)], device)


def make_plan(size: Size, free_vram: float, free_ram: float, device: str = "cuda", is_still: bool = False) -> Plan:
    """Return what the planner chooses in half precision, with so much memory free before loading."""
    with (
        patch("image_core.device.memory.free_bytes", lambda _: int(free_vram)),
        patch("image_core.upscalers.seedvr2_planner.free_ram", lambda: int(free_ram)),
    ):
        planner = SeedVR2Planner(device, TransformerConfig.width, WIDTHS[0], (2, 2))
        workload = (planner.for_stills() if is_still else planner).plan(size, OPTIONS)
        room = planner.find_room_for_weights(size, workload, OPTIONS)
    store = build_store(device)
    held: Counter[str] = Counter()
    for module, home in store.choose_homes(room).items():
        held[home] += store.parts[module].bytes
    return Plan(workload, held[device], held["cpu"], held[IN_FILE])


@contextmanager
def count_peak() -> Iterator[Peak]:
    fused = patch("torch.nn.functional.scaled_dot_product_attention", lambda query, *_: query + 0)
    with torch.no_grad(), fused, Peak() as peak:
        yield peak


@cache
def count_peaks(size: Size, workload: Workload) -> dict[str, int]:
    """Return the bytes that each network takes on the device, with its weights while it computes."""
    transformer, autoencoder = build_networks(blocks=2)  # one of each kind of window; the others repeat them
    place = partial(place_weights, device=META, dtype=torch.float16)
    count = min(13, workload.batch)
    frames = torch.empty(count, 3, *list_tiles(size, workload.encoder_px, OPTIONS)[0], device=META)
    with count_peak() as encoder, place(autoencoder.encoder):
        all(part is not None for part in autoencoder.encoder.encode_slices(frames))
    grid = (side // LATENT_PX for side in list_tiles(size, workload.tile_px, OPTIONS)[0])
    latents = frames.new_empty(count // FRAMES_PER_LATENT + 1, 16, *grid)
    with count_peak() as decoder, place(autoencoder.decoder):
        all(part is not None for part in autoencoder.decoder.decode_slices(latents))
    with count_peak() as blocks:
        shape = workload.batch // FRAMES_PER_LATENT + 1, 33, *(side // LATENT_PX for side in pad_size(size))
        transformer(frames.new_empty(shape), frames.new_empty(58, 5120), place)
    return {"encoder": encoder.peak, "transformer": blocks.peak, "decoder": decoder.peak}


def count_ram(size: Size, plan: Plan) -> int:
    """Return the weights that wait, a clip in float32, three copies of one tile of it, and two clips of source."""
    height, width = pad_size(size)
    tile_height, tile_width = list_tiles(size, plan.workload.tile_px, OPTIONS)[0]
    frame = 12 * (height * width + 3 * tile_height * tile_width) + 2 * 4.5 * size[0] * size[1] / 4
    return round(plan.in_ram + plan.workload.batch * frame)


def show(**row: object) -> None:
    sys.stdout.write(json.dumps(row) + "\n")


def show_plan(size: Size, free_vram: float, free_ram: float, device: str = "cuda", is_still: bool = False) -> None:
    plan = make_plan(size, free_vram, free_ram, device, is_still)
    workload = plan.workload
    show(
        size=size,
        device=device,
        free_gb=[round(free_vram / GB, 1), free_ram / GB],
        frames=workload.batch,
        work=1 if is_still else round(ClipGrid(workload.batch, FRAMES_PER_LATENT, fades=True).work, 2),
        tiles=[len(list_tiles(size, tile_px, OPTIONS)) for tile_px in (workload.encoder_px, workload.tile_px)],
        weights_gb={place: round(getattr(plan, place) / GB, 1) for place in Plan._fields[1:]},
        peak_gb={name: round(peak / GB, 1) for name, peak in count_peaks(size, workload).items()},
        ram_gb=round(count_ram(size, plan) / GB, 1),
    )


def show_plans() -> None:
    sizes = FULL_HD, (2160, 3840)
    free_vram = {card: (card << 30) - OTHER_VRAM for card in (8, 12, 24)}
    for size, ram_gb in product(sizes, (7, 7.7, 8.8, 10, 11)):
        show_plan(size, free_vram[12], ram_gb * GB)
    for is_still, size, card in product((False, True), sizes, free_vram):
        show_plan(size, free_vram[card], 8 * GB, is_still=is_still)
    show_plan(FULL_HD, 8 * GB, 8 * GB, "mps")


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


def measure_loading(folder: Path) -> None:
    """Load all weights into RAM, while a thread looks for mappings of their files."""
    mappings = []
    finished = threading.Event()

    def watch() -> None:
        while not finished.wait(0.02):
            mappings.append(Path("/proc/self/maps").read_text().count(str(folder.resolve())))

    before = psutil.Process().memory_info().rss
    threading.Thread(target=watch, daemon=True).start()
    weights = load_upscaler(folder / "model", device="cpu").weights
    total = sum(part.bytes for part in weights.parts.values())
    weights.arrange(Room(total, 0))
    finished.set()
    beyond = peak_ram() - before - total
    show(weights_gb=total / GB, beyond_gb=beyond / GB, looks=len(mappings), looks_with_mapping=sum(map(bool, mappings)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("part", choices=("plans", "work", "run", "load"))
    parser.add_argument("folder", type=Path, nargs="?")
    arguments = parser.parse_args()
    parts = {"plans": show_plans, "work": show_work, "run": partial(run_full_size, arguments.folder)}
    parts["load"] = partial(measure_loading, arguments.folder)
    parts[arguments.part]()


if __name__ == "__main__":
    main()
