"""Time whole runs of `osediff-video upscale` at x4, in turns with a Compact model in ncnn: one JSON line a model.

Times are medians of CPU seconds (user and system) on one core. The peer runs in a plain loop with the same encoder
settings. Needs the extra vulkan.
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
    parser.add_argument("--turns", type=int, default=1)
    arguments = parser.parse_args()
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    run = partial(subprocess.run, check=True, capture_output=True)
    with tempfile.TemporaryDirectory() as folder:
        target, convs = Path(folder, "out.mp4"), TorchNetwork(read_state(arguments.peer), str(arguments.peer)).convs()
        ours = [sys.executable, "-m", "cli", "upscale", arguments.clip, "-o", target, "--overwrite", "--model"]
        commands = [[*ours, model] for model in arguments.models]
        commands.append([sys.executable, "-c", LOOP, arguments.clip, target, write_ncnn(convs, Path(folder, "peer"))])
        turns = [[timed(partial(run, command)) for command in commands] for _ in range(arguments.turns)]
    *times, peer = map(statistics.median, zip(*turns, strict=True))
    for model, own in zip(arguments.models, times, strict=True):
        print(
            json.dumps(
                {"model": model, "ours_s": round(own, 1), "peer_s": round(peer, 1), "ratio": round(peer / own, 2)}
            )
        )


if __name__ == "__main__":
    main()
