"""Time `upscale` at x4 on whole frames, in turns on one core: a JSON line a clip. Linux only; needs the extra vulkan.

`lite` runs against another checkout, and `best` against realesr-general in a plain ncnn loop with the same encoder.
The loop takes the same time for every frame, so it runs on a few, and is scaled without its start-up. pulse: as in
`benchmarks.detail_every`, of the encoded frames, relative to those of the other checkout.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from itertools import islice
from pathlib import Path

import av
import numpy as np

from benchmarks.community_speed import LOOP, write_ncnn
from benchmarks.detail_every import energy_of, pulse_of
from benchmarks.methods import PEER, chain_stamp, peers_installed
from benchmarks.stamp import ROOT
from benchmarks.whole_run import LAUNCHER
from image_core.community.torch_network import TorchNetwork, read_state
from osediff_video import probe

LOOP_FRAMES = 3

COUNTING = """
import atexit, json, pathlib, sys
from cli.__main__ import run
from osediff_video.stages.detail import carry
shares, plain, file = {}, carry.finish_frame, pathlib.Path(sys.argv.pop(1))
def finished(frame, keys):
    luma, between = frame.side[carry.Picture].planes.y, frame.side.get(carry.Between)
    shares[frame.index] = sum(luma[region].size for region in between.regions) / luma.size if between else 1
    return plain(frame, keys)
carry.finish_frame = finished
atexit.register(lambda: file.write_text(json.dumps([shares[index] for index in sorted(shares)])))
run()
"""
"""The command, which also writes how much of each frame the model computed."""


def measured(checkout: Path, *words: object) -> tuple[float, float]:
    """Return CPU seconds and peak memory in MB."""
    command = [sys.executable, "-c", LAUNCHER, sys.executable, *map(str, words)]
    done = subprocess.run(
        command, cwd=checkout, env=os.environ | {"PYTHONPATH": str(checkout)}, capture_output=True, check=True
    )
    seconds, kilobytes = map(float, done.stdout.split())
    return seconds, kilobytes / 1024


def energies(video: Path) -> np.ndarray:
    with av.open(video) as container:
        return np.array([energy_of(np.float32(one.to_ndarray()[: one.height])) for one in container.decode(video=0)])


def loop_seconds(clip: Path, network: Path, work: Path) -> float:
    """Return the CPU time of one frame."""
    with av.open(clip) as source, av.open(work / "few.mkv", "w") as few:
        stream = few.add_stream("ffv1", 25)
        for number, frame in enumerate(islice(source.decode(video=0), LOOP_FRAMES)):
            if not number:
                stream.width, stream.height = frame.width, frame.height
            few.mux(stream.encode(av.VideoFrame.from_ndarray(frame.to_ndarray(format="yuv420p"), "yuv420p")))
        few.mux(stream.encode())
    files = work / "few.mkv", work / "loop.mp4", network
    whole, start = (measured(ROOT, "-c", code, *files)[0] for code in (LOOP, LOOP.replace("peers.loop", "")))
    return (whole - start) / LOOP_FRAMES


def compared(clip: Path, frames: int, checkout: Path, network: Path, work: Path) -> dict[str, float]:
    result, counted = work / "result.mkv", work / "shares.json"
    words = "upscale", clip, "-o", result, "--overwrite", "--end", f"{float(frames / probe(clip).info.frame_rate):.3f}"
    row = dict(zip(("before_s", "before_mb"), measured(checkout, "-m", "cli", *words), strict=True))
    before = energies(result)
    for model in ("lite", "best"):
        seconds, megabytes = measured(ROOT, "-c", COUNTING, counted, *words, "--model", model)
        shares = json.loads(counted.read_text())
        found = {
            "s": seconds,
            "mb": megabytes,
            "computed": np.mean(shares),
            "pulse": pulse_of(energies(result) / before, shares),
        }
        row |= {f"{model}_{key}": value for key, value in found.items()}
    return {"frames": len(before), **row, "ncnn_s": len(before) * loop_seconds(clip, network, work)}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("checkout", type=Path)
    parser.add_argument("clips", type=Path, nargs="+")
    parser.add_argument("--data", type=Path, required=True, help="see benchmarks/README.md")
    parser.add_argument("--frames", type=int, default=48)
    given = parser.parse_args()
    os.sched_setaffinity(0, {max(os.sched_getaffinity(0))})
    with peers_installed(given.data), tempfile.TemporaryDirectory() as folder:
        convs = TorchNetwork(read_state(given.data / f"peers/{PEER}.safetensors"), PEER).convs()
        network = write_ncnn(convs, Path(folder, "peer"))
        for clip in given.clips:
            row = compared(clip.resolve(), given.frames, given.checkout.resolve(), network, Path(folder))
            rounded = {key: round(value, 2) for key, value in row.items()}
            print(json.dumps({"clip": clip.stem, **rounded, **chain_stamp("lite", scale=4)}), flush=True)


if __name__ == "__main__":
    main()
