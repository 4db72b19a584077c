"""Compare estimated with actual times and sizes: `python -m benchmarks.estimates SOURCE... --models fast standard`.

Each row divides the plan's estimate by what the job took. On a busy machine, pass --cpu-time and set OMP_NUM_THREADS=1
and OPENCV_FOR_THREADS_NUM=1: the trial and the job are then timed by the CPU time of this process.
"""

import argparse
import json
import tempfile
import time
from pathlib import Path

from osediff_video import ModelCache, Runner, Task, UpscaleOptions, VideoOptions, preview
from osediff_video.workflow.batch.rough_time import Estimator


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sources", nargs="+", type=Path)
    parser.add_argument("--models", nargs="+", default=["standard"])
    parser.add_argument("--scale", type=float, default=2)
    parser.add_argument("--video", type=json.loads, default={}, help='options as JSON, such as {"size": "1080p"}')
    parser.add_argument("--preview", type=float, metavar="SECONDS", help="also estimate from a preview of this length")
    parser.add_argument("--cpu-time", action="store_true")
    arguments = parser.parse_args()
    clock = time.process_time if arguments.cpu_time else time.monotonic
    models = ModelCache()
    models.estimator = Estimator(clock)
    runner = Runner(models)
    options = UpscaleOptions(arguments.scale)
    video = VideoOptions(**arguments.video)
    for model in arguments.models:
        for source in arguments.sources:
            with tempfile.TemporaryDirectory() as folder:
                task = Task(source, Path(folder, "result.mp4"), model=model, options=options, video=video)
                planned = runner.plan(task)
                started = clock()
                done = runner.run(task)
                seconds = clock() - started
                assert done.state == "done", done.reason
                row = {"source": source.name, "model": done.model, "seconds": round(seconds, 1)}
                row |= {"plan": round(planned.seconds / seconds, 2), "size": round(planned.bytes / done.bytes, 2)}
                if arguments.preview:
                    whole_s, whole_bytes = estimate_by_preview(task, runner, arguments, folder)
                    row |= {"preview": round(whole_s / seconds, 2), "preview_size": round(whole_bytes / done.bytes, 2)}
            print(json.dumps(row), flush=True)


def estimate_by_preview(task: Task, runner: Runner, arguments: argparse.Namespace, folder: str) -> tuple[float, int]:
    """Return the preview's seconds and bytes. --cpu-time scales the time by the share of the CPU that it got."""
    marks = [(time.process_time(), time.monotonic())]
    made = preview(
        task.source,
        folder,
        model=runner.load_model(task),
        seconds=arguments.preview,
        suffix=task.target.suffix,
        video=task.video,
        progress=lambda _: marks.append((time.process_time(), time.monotonic())),
    )
    share = (marks[-1][0] - marks[0][0]) / (marks[-1][1] - marks[0][1]) if arguments.cpu_time else 1
    return (made.whole_s or 0) * share, made.whole_bytes or 0


if __name__ == "__main__":
    main()
