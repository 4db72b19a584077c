"""Encode grainy 1080p with and without `--tv`: the simulated buffer of its level, the hash, and the time.

python -m benchmarks.tv_buffer [--codec x265] [--preset NAME] [--runs N]

The video has three segments. "4 threads" is the cap with x264's usual threads, whose hashes differ.
"""

import argparse
import json
import sys
import tempfile
import time
from pathlib import Path

from osediff_video import Encoding, UpscaleOptions, upscale
from tests.support.decoder_buffer import simulate_buffer, write_grainy

SIZE = (1080, 1920)
FRAMES = 225
GRAIN = 5


def measure(name: str, source: Path, encoding: Encoding) -> None:
    target = source.with_suffix(".mp4")
    began = time.monotonic()
    began_cpu = time.process_time()
    upscale(source, target, model="none", options=UpscaleOptions(1), encoding=encoding)
    times = {"seconds": round(time.monotonic() - began, 1), "cpu_s": round(time.process_time() - began_cpu, 1)}
    sys.stdout.write(json.dumps({"setting": name, **simulate_buffer(target)._asdict(), **times}) + "\n")
    sys.stdout.flush()
    target.unlink()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--codec", default="x264", choices=("x264", "x265"))
    parser.add_argument("--preset")
    parser.add_argument("--runs", type=int, default=3)
    arguments = parser.parse_args()
    common = {"codec": arguments.codec, "preset": arguments.preset}
    with tempfile.TemporaryDirectory() as folder:
        source = write_grainy(Path(folder, "grain.y4m"), SIZE, FRAMES, GRAIN)
        measure("without --tv", source, Encoding(**common))
        for _ in range(arguments.runs):
            measure("--tv", source, Encoding(**common, tv=True))
        for _ in range(2 if arguments.codec == "x264" else 0):
            measure("--tv, 4 threads", source, Encoding(**common, tv=True, options={"threads": "4"}))


if __name__ == "__main__":
    main()
