"""Time the web UI's preview: `python -m benchmarks.preview_wait [SOURCE...] --models standard fast`.

Each row has the CPU time of the preview, its share after the last frame, and the longest time without a report.
--job also runs the whole job, and divides the preview's estimates by its CPU time and its size. Set OMP_NUM_THREADS=1:
worker processes are not counted. For another checkout, run this file with that one in PYTHONPATH.
"""

import argparse
import json
import tempfile
import time
from itertools import pairwise
from pathlib import Path

from osediff_video import Progress, VideoOptions, preview, upscale

SAMPLE = Path(__file__).parents[1] / "cli/web_ui/static/sample.mp4"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sources", nargs="*", type=Path, default=[SAMPLE])
    parser.add_argument("--models", nargs="+", default=["standard", "fast"])
    parser.add_argument("--size", default="1080p")
    parser.add_argument("--seconds", type=float, default=1)
    parser.add_argument("--suffix", default=".mp4")
    parser.add_argument("--job", action="store_true")
    arguments = parser.parse_args()
    for source in arguments.sources:
        for model in arguments.models:
            with tempfile.TemporaryDirectory() as folder:
                row = measure(source, model, Path(folder), arguments)
            print(json.dumps({"source": source.name, "model": model, **row}), flush=True)


def measure(source: Path, model: str, folder: Path, arguments: argparse.Namespace) -> dict[str, float]:
    video = VideoOptions(size=arguments.size)
    reports_s = [time.process_time()]
    frames: list[tuple[float, float]] = []  # CPU time and wall time

    def note(progress: Progress) -> None:
        reports_s.append(time.process_time())
        if not getattr(progress, "activity", ""):
            frames.append((time.process_time(), time.monotonic()))

    length = {"at_s": 0, "seconds": arguments.seconds}
    made = preview(source, folder, model=model, suffix=arguments.suffix, video=video, progress=note, **length)
    reports_s.append(time.process_time())
    cpu_s = reports_s[-1] - reports_s[0]
    row = {
        "cpu_s": cpu_s,
        "after_last_frame": (reports_s[-1] - frames[-1][0]) / cpu_s,
        "longest_silence_s": max(later - earlier for earlier, later in pairwise(reports_s)),
        "estimated_mb": (made.whole_bytes or 0) / 1e6,
    }
    if arguments.job:
        cpu_share = (frames[-1][0] - frames[0][0]) / (frames[-1][1] - frames[0][1])
        started_s = time.process_time()
        result = upscale(source, folder / f"result{arguments.suffix}", model=model, video=video)
        row["time"] = (made.whole_s or 0) * cpu_share / (time.process_time() - started_s)
        row["size"] = (made.whole_bytes or 0) / result.target.stat().st_size
    return {name: round(value, 2) for name, value in row.items()}


if __name__ == "__main__":
    main()
