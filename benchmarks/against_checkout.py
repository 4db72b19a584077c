"""Run `upscale` in turns with another checkout of this project: a JSON line for each clip, then medians and means.

The figures are of whole processes: CPU seconds, wall seconds and peak resident memory. A ratio below 1 favours this
checkout. Options for `upscale` follow `--`. Linux only.
"""

import argparse
import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

from osediff_video.media.probe import probe

HERE = Path(__file__).resolve().parents[1]
FIGURES = ("cpu_s", "wall_s", "peak_mb")


def measured(checkout: Path, words: list[str]) -> tuple[float, float, float]:
    command, began = [sys.executable, "-m", "cli", "upscale", *words], time.perf_counter()
    environment = os.environ | {"PYTHONPATH": str(checkout)}
    process = subprocess.Popen(command, cwd=checkout, env=environment, stderr=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command)
    return usage.ru_utime + usage.ru_stime, time.perf_counter() - began, usage.ru_maxrss / 1024


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("checkout", type=Path)
    parser.add_argument("clips", type=Path, nargs="+")
    parser.add_argument("--frames", type=int, default=48, help="of each clip, at most")
    parser.add_argument("--turns", type=int, default=3)
    split = sys.argv.index("--") if "--" in sys.argv else len(sys.argv)
    given, options, ratios = parser.parse_args(sys.argv[1:split]), sys.argv[split + 1 :], []
    with tempfile.TemporaryDirectory() as folder:
        for number, clip in enumerate(given.clips):
            end_s = float(given.frames / probe(clip).frame_rate)
            words = [str(clip.resolve()), "-o", f"{folder}/out.mkv", "--overwrite", "--end", f"{end_s:.3f}", *options]
            runs: dict[Path, list[tuple[float, ...]]] = {HERE: [], given.checkout.resolve(): []}
            for turn in range(given.turns):
                for checkout in list(runs)[:: 1 if (number + turn) % 2 else -1]:
                    runs[checkout].append(measured(checkout, words))
            ours, other = ([statistics.median(part) for part in zip(*own, strict=True)] for own in runs.values())
            ratios.append([a / b for a, b in zip(ours, other, strict=True)])
            row = {name: [round(a, 1), round(b, 1)] for name, a, b in zip(FIGURES, ours, other, strict=True)}
            print(json.dumps({"clip": clip.name, **row}), flush=True)
    for summary in (statistics.median, statistics.mean, max):
        row = {name: round(summary(part), 3) for name, part in zip(FIGURES, zip(*ratios, strict=True), strict=True)}
        print(json.dumps({"ratio": summary.__name__, **row}))


if __name__ == "__main__":
    main()
