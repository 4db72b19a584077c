"""Measure how a run of `lite-x2` scales with the number of cores, or with the length of the video. Needs Linux.

cores: profiles CLIP on one core and on two, which must be idle. `estimated_fps` is Amdahl's law for 8 and 16 cores, as
a range: with the serial share of the profile, and with the share that explains the time on two cores (Karp-Flatt).
length: the peak memory of the command for 300 and 3,000 frames of CLIP, looped and reduced by FFmpeg.
"""

import argparse
import json
import os
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from osediff_video.workflow.bench.programs import upscale_command
from osediff_video.workflow.bench.whole_runs import whole_process


def by_cores(clip: Path) -> dict[str, Any]:
    def profile(count: int) -> dict[str, float]:
        cores = ",".join(map(str, sorted(os.sched_getaffinity(0))[:count]))
        command = ["taskset", "-c", cores, sys.executable, "-m", "benchmarks.x2_profile", str(clip)]
        return json.loads(subprocess.run(command, stdout=subprocess.PIPE, check=True).stdout)

    one, two = profile(1), profile(2)
    shares = {"profile": one["serial"] / one["total"], "two_cores": max(0, 2 * two["wall"] / one["wall"] - 1)}
    return {
        "profile": one,
        "fps": {1: round(1000 / one["wall"], 2), 2: round(1000 / two["wall"], 2)},
        "efficiency": round(one["wall"] / two["wall"] / 2, 2),
        "serial_share": {name: round(share, 3) for name, share in shares.items()},
        "estimated_fps": {
            cores: sorted(round(1000 / one["wall"] / (share + (1 - share) / cores), 1) for share in shares.values())
            for cores in (8, 16)
        },
    }


def by_length(clip: Path, size: str, model: str) -> dict[str, Any]:
    peaks = {}
    with tempfile.TemporaryDirectory() as folder:
        for frames in (300, 3000):
            source = Path(folder, f"{frames}.mp4")
            looped = ["-stream_loop", "-1", "-i", str(clip), "-frames:v", str(frames), "-s", size]
            subprocess.run(["ffmpeg", "-v", "error", *looped, "-preset", "veryfast", str(source)], check=True)
            flags = ["--scale", "2", "--model", model]
            peaks[frames] = whole_process(upscale_command(source, Path(folder, "out.mp4"), flags)).peak_mb
    return {"size": size, "model": model, "peak_mb": peaks}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("by", choices=("cores", "length"))
    parser.add_argument("clip", type=Path)
    parser.add_argument("--size", default="256x144", help="of the source, for length")
    parser.add_argument("--model", default="lite-x2", help="for length")
    given = parser.parse_args()
    if given.by == "cores" and len(os.sched_getaffinity(0)) < 2:
        parser.error("this process may use only one core")
    print(json.dumps(by_cores(given.clip) if given.by == "cores" else by_length(given.clip, given.size, given.model)))


if __name__ == "__main__":
    main()
