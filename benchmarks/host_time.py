"""Measure the CPU time that a job on a GPU leaves to the host, outside the encoder. Prints one JSON line.

The GPU is simulated: its arithmetic is not counted, and each of its operations costs 10 microseconds. A clip is reduced
to the given size. `parts` has the milliseconds a frame of each stage; decoding and scene detection count for the first.
`operations` and `driver_ms` are medians over the frames, and so leave out the start, where graphs are captured;
`mean_operations` includes it. A replay counts as one operation, and so does each copy into and out of a graph.
`driver_ms` and `driver_waits` are those of the thread that drives the device.
Run it with OMP_NUM_THREADS=1, or the threads that libraries start are left out.
"""

import argparse
import ctypes
import json
import tempfile
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, ClassVar

from tests.support import pretended

pretended.install("cuda")  # before the project is imported

from benchmarks.support.low_quality import write_reduced  # noqa: E402
from image_core.device.own_process import TRIM_THRESHOLD, keep_memory  # noqa: E402
from osediff_video import UpscaleOptions, VideoOptions, load_upscaler, upscale  # noqa: E402
from osediff_video.media.writing.encoder import Encoder  # noqa: E402
from osediff_video.pipeline import pipeline  # noqa: E402
from osediff_video.stages.guard import stage as guard  # noqa: E402
from osediff_video.stages.temporal.filter import TemporalFilter  # noqa: E402
from osediff_video.warmup import Run  # noqa: E402
from tests.support.pretended_counts import count_frames  # noqa: E402

MMAP_MAX = -4
"""A setting of glibc's `mallopt`."""

IN_OTHER_THREADS = (
    (guard, "compare_frame", "Guard"),
    (guard, "find_changes", "Guard"),
    (pipeline, "round_frame", "rounding"),
    (TemporalFilter, "filter_group", "TemporalFilter"),
    (pipeline, "finish_frame", "rounding"),
    (Encoder, "converted", "rounding"),
)


class Parts(threading.local):
    """Add up the CPU time of all threads by part. A part that is entered within another stops that one's clock."""

    seconds: ClassVar[Counter[str]] = Counter()
    name = ""
    since = 0.0

    def switch(self, name: str) -> str:
        now = pretended.HOST_CLOCK.now()
        before = self.name
        if before:
            self.seconds[before] += now - self.since  # type: ignore[assignment]
        self.name = name
        self.since = now
        return before

    @contextmanager
    def count(self, name: str) -> Iterator[None]:
        before = self.switch(name)
        try:
            yield
        finally:
            self.switch(before)

    def watch_chain(self) -> None:
        peek = Run.peek

        def counted_peek(run: Run) -> Any:
            with self.count(run.link.stage.name):
                return peek(run)

        Run.peek = counted_peek  # type: ignore[method-assign, assignment]
        for owner, function, name in IN_OTHER_THREADS:
            setattr(owner, function, self.count(name)(getattr(owner, function)))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clip", type=Path)
    parser.add_argument("--size", type=int, nargs=2, default=(640, 480), help="width and height of the source")
    parser.add_argument("--scale", type=int, default=4)
    parser.add_argument("--frames", type=int, default=33)
    parser.add_argument("--temporal", default=VideoOptions.temporal)
    given = parser.parse_args()
    keep_memory()  # as the commands do
    # a real GPU's allocator keeps its memory, so freeing a large tensor must not cost a system call here
    ctypes.CDLL(None).mallopt(MMAP_MAX, 0)
    ctypes.CDLL(None).mallopt(TRIM_THRESHOLD, -1)
    pretended.HOST_CLOCK.calibrate()
    parts = Parts()
    model = load_upscaler("auto", UpscaleOptions(given.scale), device="cuda", precision="fp32")
    with tempfile.TemporaryDirectory() as name:
        source = write_reduced(given.clip, Path(name, "in.mp4"), given.size[::-1], given.frames)
        parts.watch_chain()
        with count_frames() as counts:
            upscale(source, Path(name, "out.mp4"), model=model, video=VideoOptions(temporal=given.temporal))
    row = {
        "ms": round(1000 * parts.seconds.total() / given.frames, 1),
        "parts": {name: round(1000 * seconds / given.frames, 1) for name, seconds in parts.seconds.items()},
        **counts,
    }
    print(json.dumps(row))


if __name__ == "__main__":
    main()
