"""Measure what a run at x2 costs without network and encoder, in turns with FFmpeg's decoding plus Lanczos.

Prints one JSON line: CPU milliseconds a frame, on one core. The convolutions return zeros, and frames are converted for
the encoder and dropped. `stages` run in parallel on more cores. `serial` is all the rest, although it is spread over
three threads; the fps for 8 and 16 cores are an estimate from it by Amdahl's law.
"""

import argparse
import json
import os
import statistics
import subprocess
import tempfile
import time
from collections import Counter
from functools import cache, partial
from pathlib import Path
from types import SimpleNamespace

import numpy as np

from benchmarks.community_speed import timed as cpu_seconds
from benchmarks.x2_profile import SPENT, timed
from image_core.backends.kernel.binding import Binding
from image_core.compact.on_kernel import KernelDoubler
from image_core.device.own_process import setting_up
from osediff_video import Encoding, VideoOptions, load_upscaler
from osediff_video.media.writing.encoder import Encoder
from osediff_video.options import Order
from osediff_video.plan import VideoPlan, plan_video
from osediff_video.restorers import recurrent
from osediff_video.run import pipeline_for


@cache
def zeros(rows: int, columns: int, channels: int) -> np.ndarray:
    return np.full((rows, columns, channels), 0, np.float32).transpose(2, 0, 1)[None]


def ours(plan: VideoPlan) -> dict[str, float]:
    """Return the CPU time of each stage for one frame, in milliseconds."""
    upscaler, encoder = load_upscaler("lite-x2"), Encoder(SimpleNamespace(), plan.encoder)
    with upscaler.scheduler.running(plan.height, plan.width):
        results = pipeline_for(plan, upscaler).frames()
        next(results)  # the start, with its estimate of the damage, is not a cost of each frame
        SPENT.clear()
        began = time.process_time()
        frames = sum(encoder.converted(frame) is not None for _, frame in results)
        stages = Counter(SPENT, serial=time.process_time() - began - SPENT.total())
    return {name: 1000 * seconds / frames for name, seconds in stages.items()} | {"frames": frames}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clip", type=Path)
    parser.add_argument("--rounds", type=int, default=5)
    arguments = parser.parse_args()
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    with setting_up(), tempfile.TemporaryDirectory() as folder:
        plan = plan_video(Order(arguments.clip, Path(folder, "out.mp4"), 2, Encoding(), VideoOptions()))
    KernelDoubler.convolutions = lambda _, features, **__: zeros(*features.shape[2:], features.shape[1])
    Binding.by_rows, recurrent.coarse_flow = timed(Binding.by_rows), timed(recurrent.coarse_flow, "optical flow")
    scale = ["-an", "-vf", f"scale={plan.width}:{plan.height}:flags=lanczos", "-f", "null", "-"]
    ffmpeg = partial(subprocess.run, ["ffmpeg", "-v", "error", "-i", str(arguments.clip), *scale], check=True)
    rounds = []
    for _ in range(arguments.rounds):
        stages = ours(plan)
        rounds.append((stages, 1000 * cpu_seconds(ffmpeg) / stages.pop("frames")))
    stages = {name: round(statistics.median(own[name] for own, _ in rounds), 1) for name in rounds[-1][0]}
    total, serial = sum(stages.values()), stages.pop("serial")
    row = {"stages": stages, "serial": serial, "total": round(total, 1), "serial_share": round(serial / total, 2)}
    row |= {"ffmpeg": round(statistics.median(theirs for _, theirs in rounds), 1)}
    row |= {"ratio_by_round": [round(sum(own.values()) / theirs, 2) for own, theirs in rounds]}
    row |= {"estimated_fps": {cores: round(1000 / (serial + (total - serial) / cores)) for cores in (8, 16)}}
    print(json.dumps(row))


if __name__ == "__main__":
    main()
