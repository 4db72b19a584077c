"""Time whole runs of `osediff-video upscale`, start-up included, in turns with a Compact model: one JSON line a model.

Times are medians of CPU seconds (user and system) on one core. The peer runs in our own program, or with `--ncnn` at
its own scale in a plain loop with the same encoder settings, which needs the extra vulkan.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from functools import partial
from pathlib import Path

from benchmarks.community_speed import LOOP, timed, write_ncnn
from image_core.community.torch_network import TorchNetwork, read_state


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clip", type=Path)
    parser.add_argument("peer", type=Path, help="such as realesr-general-x4v3.safetensors")
    parser.add_argument("--models", nargs="+", default=["lite"])
    parser.add_argument("--scale", default="4")
    parser.add_argument("--ncnn", action="store_true")
    parser.add_argument("--turns", type=int, default=1)
    arguments = parser.parse_args()
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    run = partial(subprocess.run, check=True, capture_output=True)
    with tempfile.TemporaryDirectory() as folder:
        clip, target = arguments.clip, Path(folder, "out.mp4")
        ours = [sys.executable, "-m", "cli", "upscale", clip, "-o", target, "--overwrite", "--scale", arguments.scale]
        commands = [[*ours, "--model", model] for model in (*arguments.models, arguments.peer)]
        if arguments.ncnn:
            convs = TorchNetwork(read_state(arguments.peer), str(arguments.peer)).convs()
            commands[-1] = [sys.executable, "-c", LOOP, clip, target, write_ncnn(convs, Path(folder, "peer"))]
        turns = [[timed(partial(run, command)) for command in commands] for _ in range(arguments.turns)]
    *times, peer = map(statistics.median, zip(*turns, strict=True))
    for model, own in zip(arguments.models, times, strict=True):
        figures = {"ours_s": round(own, 1), "peer_s": round(peer, 1), "ratio": round(peer / own, 2)}
        print(json.dumps({"model": model, **figures}))


if __name__ == "__main__":
    main()
