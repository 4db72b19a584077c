"""Measure what `auto` does to ordinary clean video: a JSON line for each clip, and then their summary.

Each HD clip is reduced to 576x324 with FFmpeg's default scaler, encoded with x264 at CRF 23, and upscaled x2. Gains
are in luma PSNR over Lanczos. Needs `ffmpeg` on the path.
"""

import argparse
import json
import subprocess
import tempfile
from pathlib import Path

from benchmarks.features.inputs import FFMPEG
from benchmarks.restoration import ours, scores, summary
from benchmarks.support.encoded_clips import decoded, scaled

WIDTH = 1152
HEIGHT = 648
FRAMES = 16


def write_reduced(clip: Path, factor: int, crf: int, target: Path) -> None:
    filters = f"crop='min(iw,ih*16/9)':'min(ih,iw*9/16)',scale={WIDTH // factor}:{HEIGHT // factor},format=yuv420p"
    words = f"-an -vf {filters} -frames:v {FRAMES} -crf {crf}".split()
    subprocess.run([*FFMPEG, "-i", clip, *words, target], check=True)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clips", nargs="+", type=Path)
    repairs: list[str] = []
    upscale = ours("lite-x2", repairs)
    ratios = {}
    restored = 0
    for clip in parser.parse_args().clips:
        with tempfile.TemporaryDirectory() as folder:
            write_reduced(clip, 1, 0, high := Path(folder, "high.mkv"))
            write_reduced(clip, 2, 23, low := Path(folder, "low.mkv"))
            truth = decoded(high)
            plain = scores(scaled(decoded(low), WIDTH, HEIGHT, "lanczos"), truth, None)
            ratios[clip.stem] = {"luma": scores(upscale(low), truth, None)["luma"] / plain["luma"]}
        restored += any(" --denoise 0 " not in message for message in repairs)
        print(json.dumps({"clip": clip.stem, "found": repairs}), flush=True)
    print(json.dumps({"clips": len(ratios), "restored": restored, **summary(ratios)}))


if __name__ == "__main__":
    main()
