"""Compare the planned with the real disk space of frame output: `python -m benchmarks.frame_space SOURCE...`.

Each row divides the plan's estimate by what the job took. The real peak is that of the job's folder when the last frame
is written, in allocated blocks.
"""

import argparse
import json
import tempfile
from dataclasses import dataclass
from fractions import Fraction
from itertools import cycle
from pathlib import Path

from osediff_video import Listener, Progress, Runner, Task, UpscaleOptions, VideoOptions
from osediff_video.files.suffixes import job_folder


@dataclass
class PeakMeter(Listener):
    peak_bytes: int = 0

    def show_progress(self, task: Task, progress: Progress) -> None:
        if progress.written == progress.frames:
            self.peak_bytes = sum(512 * path.stat().st_blocks for path in job_folder(task.place).rglob("*"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sources", nargs="+", type=Path)
    parser.add_argument("--model", default="fast")
    parser.add_argument("--scale", type=float, default=2)
    parser.add_argument("--formats", nargs="+", default=["png", "jpg", "tif", "webp"], help="taken in turn")
    parser.add_argument("--end", type=Fraction, metavar="SECONDS")
    arguments = parser.parse_args()
    meter = PeakMeter()
    runner = Runner(listener=meter)
    options = UpscaleOptions(arguments.scale)
    video = VideoOptions(end_s=arguments.end)
    for source, suffix in zip(arguments.sources, cycle(arguments.formats)):
        with tempfile.TemporaryDirectory() as folder:
            task = Task(source, Path(folder, "out", f"%06d.{suffix}"), False, arguments.model, options, video)
            planned = runner.plan(task)
            done = runner.run(task)
        assert done.state == "done" and done.result, done.reason
        row = {"source": source.name, "model": done.model, "format": suffix, "frames": done.result.frames}
        row |= {"peak_mb": round(meter.peak_bytes / 1e6, 1), "peak": round(planned.peak_bytes / meter.peak_bytes, 2)}
        print(json.dumps(row | {"size": round(planned.bytes / done.bytes, 2)}), flush=True)


if __name__ == "__main__":
    main()
