"""Time jobs with and without the fidelity guard, in turns: for each clip the ratios of CPU time, without start-up."""

import argparse
import json
import statistics
import tempfile
import time
from pathlib import Path

from osediff_video import UpscaleOptions, Upscaler, VideoOptions, load_upscaler, probe, upscale


def cpu_seconds(clip: Path, model: Upscaler, frames: int, guard: bool) -> float:
    video = VideoOptions(guard=guard, end_s=frames / probe(clip).info.frame_rate)
    with tempfile.TemporaryDirectory() as folder:
        started = time.process_time()
        upscale(clip, Path(folder, "out.mkv"), model=model, video=video)
        return time.process_time() - started


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clips", type=Path, nargs="+")
    parser.add_argument("--scale", type=float, default=2)
    parser.add_argument("--frames", type=int, default=24)
    parser.add_argument("--turns", type=int, default=3)
    parser.add_argument("--clean", action="store_true", help="set the controls to 0, as for a clean source")
    arguments = parser.parse_args()
    controls = dict.fromkeys(("denoise", "deblur", "dehalo", "deblock"), 0 if arguments.clean else "auto")
    model = load_upscaler(options=UpscaleOptions(arguments.scale, **controls))
    for clip in arguments.clips:
        cpu_seconds(clip, model, 2, True)  # imports and caches
        ratios = []
        for turn in range(arguments.turns):
            seconds = {
                guard: cpu_seconds(clip, model, arguments.frames, guard) for guard in (turn % 2 > 0, turn % 2 < 1)
            }
            ratios.append(round(seconds[True] / seconds[False], 3))
        print(json.dumps({"clip": clip.stem, "median": statistics.median(ratios), "ratios": ratios}), flush=True)


if __name__ == "__main__":
    main()
