"""Time `fast` against `standard`, `lite-x2-fast` and FFmpeg's Lanczos, to 1080p: a JSON line a source and clip.

Times are wall seconds of whole processes, in turns, with the same encoder settings. The sources are made from the clips
with FFmpeg's filters, so `ffmpeg` must be on the path.
"""

import argparse
import json
import statistics
import subprocess
import sys
import tempfile
import timeit
from functools import partial
from pathlib import Path
from typing import NamedTuple

FFMPEG = ("ffmpeg", "-v", "error", "-y")
TAPE = "scale=360:576,scale=720:576,gblur=sigma=2:sigmaV=0.5:planes=6,unsharp=7:3:1.2,noise=alls=10:allf=t"


class Source(NamedTuple):
    """Hold FFmpeg's arguments that make it, our options, FFmpeg's for the same job, and the model to compare with."""

    recipe: str
    options: str
    plain: str
    rival: str


SOURCES = {
    "tape": Source(
        f"-vf setpts=N/50/TB,fps=50,{TAPE},interlace=lowpass=0,setdar=4/3 -flags +ilme+ildct -c:v mpeg2video -q:v 3",
        "--preset-file vhs",
        "-vf bwdif,scale=1440:1080:flags=lanczos -crf 19",
        "standard",
    ),
    "noisy": Source(
        "-vf scale=960:540,setsar=1,noise=alls=14:allf=t -crf 20",
        "--size 1080p",
        "-vf scale=1920:1080:flags=lanczos -crf 16",
        "standard",
    ),
    "clean": Source(
        "-vf scale=960:540,setsar=1 -crf 18",
        "--size 1080p",
        "-vf scale=1920:1080:flags=lanczos -crf 16",
        "lite-x2-fast",
    ),
}

run = partial(subprocess.run, check=True, capture_output=True)


def time_methods(clip: Path, kind: Source, frames: int, turns: int, folder: Path) -> dict[str, float]:
    source = folder / "source.mkv"
    target = folder / "result.mp4"
    count = frames // 2 if "interlace" in kind.recipe else frames
    run([*FFMPEG, "-stream_loop", "-1", "-i", clip, "-an", *kind.recipe.split(), "-frames:v", str(count), source])
    upscale = [sys.executable, "-m", "cli", "upscale", source, "-o", target, "--overwrite", *kind.options.split()]
    commands = {model: [*upscale, "--model", model] for model in ("fast", kind.rival)}
    commands["Lanczos"] = [*FFMPEG, "-i", source, *kind.plain.split(), "-preset", "faster", target]
    times: dict[str, list[float]] = {name: [] for name in commands}
    for _ in range(turns):
        for name, command in commands.items():
            times[name].append(timeit.timeit(partial(run, command), number=1))
    return {name: round(statistics.median(seconds), 1) for name, seconds in times.items()}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clips", nargs="+", type=Path)
    parser.add_argument("--sources", nargs="+", choices=SOURCES, default=list(SOURCES))
    parser.add_argument("--frames", type=int, default=96, help="of the output")
    parser.add_argument("--turns", type=int, default=3)
    given = parser.parse_args()
    for name in given.sources:
        for clip in given.clips:
            with tempfile.TemporaryDirectory() as folder:
                times = time_methods(clip, SOURCES[name], given.frames, given.turns, Path(folder))
            speedup = round(times[SOURCES[name].rival] / times["fast"], 2)
            print(json.dumps({"source": name, "clip": clip.stem, **times, "speedup": speedup}), flush=True)


if __name__ == "__main__":
    main()
