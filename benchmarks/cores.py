"""Time one job on all cores, in turns with a separate job on each core, another checkout, or FFmpeg's Lanczos.

Prints a JSON line for each clip: wall seconds, and the peak memory of our largest process. `throughput` is that of the
one job over that of the separate ones. Lanczos doubles the size, with our encoder's settings. Options for `upscale`
follow `--`. Linux only.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import cycle
from pathlib import Path

from benchmarks.against_checkout import HERE, measure_run
from osediff_video import Encoding


def time_job(words: list[str], cores: set[int], checkout: Path = HERE) -> tuple[float, float, float]:
    os.sched_setaffinity(0, cores)  # of this thread, which the job inherits
    with tempfile.TemporaryDirectory() as folder:
        return measure_run(checkout, [*words, "-o", f"{folder}/out.mkv"])


def time_lanczos(clip: Path) -> float:
    options = [word for name, value in Encoding().options_for("libx264").items() for word in (f"-{name}", value)]
    command = ["ffmpeg", "-v", "error", "-i", clip, "-vf", "scale=2*iw:2*ih:flags=lanczos", "-c:a", "copy"]
    began = time.perf_counter()
    subprocess.run([*command, "-c:v", "libx264", *options, "-f", "null", "-"], check=True, stdin=subprocess.DEVNULL)
    return time.perf_counter() - began


def measure_turn(clip: Path, options: list[str], names: list[str]) -> dict[str, float]:
    job, cores, row = partial(time_job, [str(clip.resolve()), *options]), os.sched_getaffinity(0), {}
    for name in names:
        if name == "one job":
            row["cpu"], row[name], row["peak_mb"] = job(cores)
        elif name == "separate":
            with ThreadPoolExecutor(len(cores)) as pool:
                row[name] = statistics.mean(run[1] for run in pool.map(job, ({core} for core in cores)))
        else:
            row[name] = time_lanczos(clip) if name == "lanczos" else job(cores, Path(name).resolve())[1]
    return row | ({"throughput": row["separate"] / len(cores) / row["one job"]} if "separate" in row else {})


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clips", type=Path, nargs="+")
    parser.add_argument("--against", nargs="+", default=["separate"], help="separate, lanczos, or a checkout's folder")
    parser.add_argument("--turns", type=int, default=3)
    split = sys.argv.index("--") if "--" in sys.argv else len(sys.argv)
    given = parser.parse_args(sys.argv[1:split])
    names = ["one job", *given.against]
    orders = cycle([names, names[::-1]])  # a shared machine's speed drifts
    for clip in given.clips:
        turns = [measure_turn(clip, sys.argv[split + 1 :], next(orders)) for _ in range(given.turns)]
        row = {name: round(statistics.median(turn[name] for turn in turns), 2) for name in turns[0]}
        print(json.dumps({"clip": clip.name} | row), flush=True)


if __name__ == "__main__":
    main()
