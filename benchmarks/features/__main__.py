"""Time features on a small and a large input, beside FFmpeg or Pillow: a JSON line for each feature and size.

The figures are the medians of whole processes, start-up included, which run in turns. The web UI is timed by request.
The other tool usually does less, so a ratio is a distance from the floor. A feature whose model is not installed is
reported with its error. Needs `ffmpeg` on the path, and Linux or macOS.

The features "sequence of ..." have their own size and figures; see `sequences.py`.
So have "library, ...", which plan thousands of episodes; see `library.py`.
"""

import argparse
import json
import os
import re
import shutil
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Sequence
from contextlib import ExitStack
from functools import partial
from pathlib import Path

from benchmarks.features.inputs import FFMPEG, write_inputs
from benchmarks.features.library import time_libraries
from benchmarks.features.sequences import time_formats
from benchmarks.features.table import FEATURES, Feature
from benchmarks.features.timing import Times, measure
from benchmarks.features.web_ui import WebUi
from benchmarks.support.methods import peers_installed

HERE = Path(__file__).resolve().parents[2]
CALLS = sys.executable, "-P", str(Path(__file__).with_name("calls.py"))


def time_feature(feature: Feature, folder: Path, checkout: Path | None) -> Times:
    """Run a feature in a checkout, or else the other tool. Raises CalledProcessError."""
    for name in ("out", "state"):
        shutil.rmtree(folder / name, ignore_errors=True)
    (folder / "out").mkdir()
    places = dict.fromkeys(("XDG_CONFIG_HOME", "XDG_STATE_HOME"), str(folder / "state"))
    environment = os.environ | places | {"PYTHONPATH": str(checkout or HERE)}
    if checkout is None:
        command = [*(CALLS if feature.other.startswith("pillow") else FFMPEG), *feature.other.split()]
    elif feature.interface == "web":
        return time_web_step(WebUi(folder, environment), feature.ours)
    elif feature.interface == "python":
        command = [*CALLS, feature.ours]
    else:
        command = [sys.executable, "-m", "cli", *feature.ours.split()]
    return measure(partial(subprocess.run, command, cwd=folder, env=environment, check=True, capture_output=True))


def time_web_step(web_ui: WebUi, step: str) -> Times:
    """Time one step, after those that a user cannot leave out."""
    with ExitStack() as stack:
        stack.callback(web_ui.stop)
        for needed in ("start", "open_file"):
            if step == needed:
                break
            getattr(web_ui, needed)()
        return measure(getattr(web_ui, step), web_ui.count_cpu_s)


def compare(feature: Feature, folder: Path, checkout: Path | None, turns: int) -> dict[str, object]:
    rivals = {"ours": HERE, "other": None} | ({"checkout": checkout} if checkout else {})
    try:
        runs = [[time_feature(feature, folder, one) for one in rivals.values()] for _ in range(turns)]
    except subprocess.CalledProcessError as error:
        return {"error": error.stderr.decode().strip().splitlines()[-1]}
    medians = dict(zip(rivals, map(take_median, zip(*runs, strict=True)), strict=True))
    ratio = round(medians["ours"].cpu_s / medians["other"].cpu_s, 2)
    return {name: times._asdict() for name, times in medians.items()} | {"cpu_ratio": ratio}


def take_median(runs: Sequence[Times]) -> Times:
    return Times(*(round(statistics.median(values), 3) for values in zip(*runs, strict=True)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clip", type=Path, help="of 720p or more")
    parser.add_argument("--only", default="", help="a regular expression for the names of features")
    parser.add_argument("--sizes", nargs="+", default=["320x180", "1280x720"])
    parser.add_argument("--frames", type=int, default=48)
    parser.add_argument("--turns", type=int, default=1)
    parser.add_argument("--checkout", type=lambda path: Path(path).resolve(), help="another version, to time in turns")
    parser.add_argument("--data", type=Path, help="see benchmarks/README.md; allows best")
    given = parser.parse_args()
    features = {name: feature for name, feature in FEATURES.items() if re.search(given.only, name)}
    for row in time_formats(given.clip.resolve(), given.frames, given.turns, given.only):
        print(json.dumps(row), flush=True)
    for row in time_libraries(given.clip.resolve(), given.turns, given.only):
        print(json.dumps(row), flush=True)
    for size in given.sizes if features else ():
        with tempfile.TemporaryDirectory() as folder, peers_installed(given.data):
            write_inputs(given.clip, size, given.frames, Path(folder))
            for name, feature in features.items():
                row = compare(feature, Path(folder), given.checkout, given.turns)
                print(json.dumps({"feature": name, "size": size, "frames": given.frames} | row), flush=True)


if __name__ == "__main__":
    main()
