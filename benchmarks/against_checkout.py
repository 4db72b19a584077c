"""Run `upscale` in turns with another checkout of this project: a JSON line for each clip, then medians and means.

The figures are of whole processes: CPU seconds, wall seconds and peak resident memory. A ratio below 1 favours this
checkout. --sheets writes frames of both results in random order for a blind comparison, and key.json. Options for
`upscale` follow `--`. Linux only.
"""

import argparse
import json
import os
import random
import statistics
import subprocess
import sys
import tempfile
import time
from itertools import islice
from pathlib import Path

import numpy as np
from PIL import Image

from osediff_video.media.probe import probe
from osediff_video.media.reading.reader import VideoSource

HERE = Path(__file__).resolve().parents[1]
FIGURES = ("cpu_s", "wall_s", "peak_mb")
SHOWN, SHEET_PX = slice(10, 13), 480


def measure_run(checkout: Path, words: list[str]) -> tuple[float, float, float]:
    return measure_command(checkout, ["upscale", *words])


def measure_command(checkout: Path, words: list[str]) -> tuple[float, float, float]:
    command = [sys.executable, "-m", "cli", *words]
    began = time.perf_counter()
    environment = os.environ | {"PYTHONPATH": str(checkout)}
    process = subprocess.Popen(
        command, cwd=checkout, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL
    )
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command)
    return usage.ru_utime + usage.ru_stime, time.perf_counter() - began, usage.ru_maxrss / 1024


def write_sheet(results: list[Path], target: Path) -> list[str]:
    """Write the middle of three consecutive frames, a row for each result. Return the results' names by row."""
    rows, order = [], random.sample(results, len(results))
    for result in order:
        frames = [frame.image for frame in islice(VideoSource(probe(result)).frames(), SHOWN.start, SHOWN.stop)]
        top, left = (max(0, side - SHEET_PX) // 2 for side in frames[0].shape[:2])
        rows.append(np.hstack([frame[top : top + SHEET_PX, left : left + SHEET_PX] for frame in frames]))
    Image.fromarray(np.vstack(rows)).save(target)
    return [result.stem for result in order]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("checkout", type=Path)
    parser.add_argument("clips", type=Path, nargs="+")
    parser.add_argument("--frames", type=int, default=48, help="of each clip, at most")
    parser.add_argument("--turns", type=int, default=3)
    parser.add_argument("--sheets", type=Path, metavar="FOLDER")
    split = sys.argv.index("--") if "--" in sys.argv else len(sys.argv)
    given, options, ratios = parser.parse_args(sys.argv[1:split]), sys.argv[split + 1 :], []
    names, key = {HERE: "ours", given.checkout.resolve(): "other"}, {}
    with tempfile.TemporaryDirectory() as folder:
        for number, clip in enumerate(given.clips):
            end_s = float(given.frames / probe(clip).frame_rate)
            words = [str(clip.resolve()), "--overwrite", "--end", f"{end_s:.3f}", *options]
            runs: dict[Path, list[tuple[float, ...]]] = {HERE: [], given.checkout.resolve(): []}
            for turn in range(given.turns):
                for checkout in list(runs)[:: 1 if (number + turn) % 2 else -1]:
                    runs[checkout].append(measure_run(checkout, [*words, "-o", f"{folder}/{names[checkout]}.mkv"]))
            if given.sheets:
                results = [Path(folder, f"{name}.mkv") for name in names.values()]
                key[clip.stem] = write_sheet(results, given.sheets / f"{clip.stem}.png")
                (given.sheets / "key.json").write_text(json.dumps(key))
            ours, other = ([statistics.median(part) for part in zip(*own, strict=True)] for own in runs.values())
            ratios.append([a / b for a, b in zip(ours, other, strict=True)])
            row = {name: [round(a, 1), round(b, 1)] for name, a, b in zip(FIGURES, ours, other, strict=True)}
            print(json.dumps({"clip": clip.name, **row}), flush=True)
    for summary in (statistics.median, statistics.mean, max):
        row = {name: round(summary(part), 3) for name, part in zip(FIGURES, zip(*ratios, strict=True), strict=True)}
        print(json.dumps({"ratio": summary.__name__, **row}))


if __name__ == "__main__":
    main()
