"""Time whole runs of `osediff-video upscale`, start-up included, in turns: one JSON line a model.

Figures are medians of CPU seconds (user and system) on one core, and of peak memory; on Linux. The source is the first
frames of CLIP. `--ncnn` adds a Compact model at its own scale in a plain loop with the same encoder settings, which
needs the extra vulkan.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path

import av

from benchmarks.community_speed import LOOP, write_ncnn
from benchmarks.support.encoded_clips import decoded, scaled
from benchmarks.support.methods import chain_stamp, peers_installed
from benchmarks.support.stamp import stamp
from image_core.networks.community.torch_network import TorchNetwork, read_state

LAUNCHER = """
import resource, subprocess, sys
subprocess.run(sys.argv[1:], stdout=subprocess.DEVNULL, check=True)
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print(used.ru_utime + used.ru_stime, used.ru_maxrss)
"""
"""A small process starts each command: a child's peak memory is at least that of its parent, which here has torch."""


def write_start(clip: Path, count: int, target: Path) -> str:
    """Write the first frames of a clip losslessly, and return their size."""
    frames = decoded(clip, count)
    with av.open(str(target), "w") as container:
        stream = container.add_stream("libx264", 25, options={"crf": "0", "preset": "ultrafast"})
        stream.codec_context.width = frames[0].width
        stream.codec_context.height = frames[0].height
        for frame in (*scaled(frames, stream.codec_context.width, stream.codec_context.height, "neighbor"), None):
            container.mux(stream.encode(frame))
    return f"{stream.codec_context.width}x{stream.codec_context.height}"


def usage(command: list[str | Path]) -> tuple[float, float]:
    """Run a command, and return its CPU seconds and its peak memory in GB."""
    done = subprocess.run([sys.executable, "-c", LAUNCHER, *command], stdout=subprocess.PIPE, check=True)
    cpu_s, peak_kib = map(float, done.stdout.split())
    return cpu_s, peak_kib * 1024 / 1e9


def timed(clip: Path, models: list[str], scale: float, frames: int, ncnn: Path | None, turns: int) -> Iterator[dict]:
    """Yield a row for each model."""
    os.sched_setaffinity(0, {min(os.sched_getaffinity(0))})
    with tempfile.TemporaryDirectory() as folder:
        source, target = Path(folder, "in.mkv"), Path(folder, "out.mp4")
        facts = {"clip": clip.name, "size": write_start(clip, frames, source), "frames": frames}
        ours = [sys.executable, "-m", "cli", "upscale", source, "-o", target, "--overwrite", f"--scale={scale}"]
        commands = [[*ours, "--model", model] for model in models]
        rows = [{"model": Path(model).stem, **chain_stamp(model, scale=scale)} for model in models]
        if ncnn:
            convs = TorchNetwork(read_state(ncnn), str(ncnn)).convs()
            commands.append([sys.executable, "-c", LOOP, source, target, write_ncnn(convs, Path(folder, "peer"))])
            rows.append({"model": f"{ncnn.stem} in ncnn", **stamp(ncnn, None)})
        measured = [[usage(command) for command in commands] for _ in range(turns)]
    for row, runs in zip(rows, zip(*measured, strict=True), strict=True):
        cpu_s, peak_gb = (round(statistics.median(values), 2) for values in zip(*runs, strict=True))
        figures = {"scale": scale, "turns": turns, "cpu_s": cpu_s, "peak_gb": peak_gb}
        yield facts | figures | row


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clip", type=Path)
    parser.add_argument("models", nargs="+", help="names or files")
    parser.add_argument("--scale", type=float, default=4)
    parser.add_argument("--frames", type=int, default=24)
    parser.add_argument("--ncnn", type=Path, help="such as realesr-general-x4v3.safetensors")
    parser.add_argument("--turns", type=int, default=3)
    parser.add_argument("--data", type=Path, help="see benchmarks/README.md; allows best and realesr-general")
    given = parser.parse_args()
    with peers_installed(given.data):
        for row in timed(given.clip, given.models, given.scale, given.frames, given.ncnn, given.turns):
            print(json.dumps(row))


if __name__ == "__main__":
    main()
