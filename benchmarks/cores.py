"""Measure how well one job uses all cores: its throughput against that of a separate job on each core.

Prints a JSON line for each clip, with wall seconds in turns. Options for `upscale` follow `--`. Linux only.
"""

import argparse
import json
import os
import statistics
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from pathlib import Path

from benchmarks.against_checkout import HERE, measure_run


def time_job(words: list[str], cores: set[int]) -> float:
    os.sched_setaffinity(0, cores)  # of this thread, which the job inherits
    with tempfile.TemporaryDirectory() as folder:
        return measure_run(HERE, [*words, "-o", f"{folder}/out.mkv"])[1]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clips", type=Path, nargs="+")
    parser.add_argument("--turns", type=int, default=3)
    split, cores = sys.argv.index("--") if "--" in sys.argv else len(sys.argv), os.sched_getaffinity(0)
    given = parser.parse_args(sys.argv[1:split])
    for clip in given.clips:
        job, turns = partial(time_job, [str(clip.resolve()), *sys.argv[split + 1 :]]), []
        for _ in range(given.turns):
            with ThreadPoolExecutor(len(cores)) as pool:
                turns.append((job(cores), statistics.mean(pool.map(job, ({core} for core in cores)))))
        one, separate = map(statistics.median, zip(*turns, strict=True))
        row = {
            "cores": len(cores),
            "one job": one,
            "separate jobs": separate,
            "throughput": separate / len(cores) / one,
        }
        print(json.dumps({"clip": clip.name} | {name: round(value, 2) for name, value in row.items()}), flush=True)


if __name__ == "__main__":
    main()
