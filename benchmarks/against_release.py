"""Time `upscale` at x2 in turns with another checkout of this project, and with FFmpeg's Lanczos: one JSON line.

All encode with x264 medium at CRF 16, on the cores that this process may use. Times are of whole processes.
"""

import argparse
import json
import tempfile
from dataclasses import replace
from pathlib import Path

from osediff_video.media.probe import probe
from osediff_video.workflow.bench.programs import lanczos_command, upscale_command
from osediff_video.workflow.bench.whole_runs import runs_of


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clip", type=Path)
    parser.add_argument("checkout", type=Path)
    parser.add_argument("--rounds", type=int, default=3)
    given = parser.parse_args()
    clip, info = given.clip.resolve(), probe(given.clip)
    with tempfile.TemporaryDirectory() as folder:
        target = Path(folder, "out.mp4")
        ours = upscale_command(clip, target, ["--scale", "2"])
        other = replace(ours, command=["env", "-C", str(given.checkout), "PYTHONPATH=.", *ours.command])
        lanczos = lanczos_command(clip, target, (2 * info.height, 2 * info.width))
        programs = {"upscale": ours, "checkout": other, "lanczos": lanczos}
        print(json.dumps(runs_of(programs, target, given.rounds, lambda _: None)))


if __name__ == "__main__":
    main()
