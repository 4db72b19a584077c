"""Profile a whole run of `lite-x2` on one core: CPU milliseconds per frame by stage, as one JSON line.

taskset -c 0 python -m benchmarks.x2_profile CLIP

The kernel's functions, optical flow and the encoder's threads (x264 medium) run in parallel on more cores.
`serial` is the rest of a frame: decoding, scene detection, Python. `wall` is the elapsed time.
"""

import argparse
import json
import tempfile
import threading
import time
from collections import Counter
from collections.abc import Callable
from pathlib import Path
from typing import Any

import psutil

from image_core.backends.kernel.binding import Binding
from image_core.device.own_process import setting_up
from osediff_video import Encoding, load_upscaler, run, upscale
from osediff_video.media.writing.encoder import Encoder
from osediff_video.stages import recurrent

SPENT: Counter[str] = Counter()


def timed(function: Callable[..., Any], name: str | None = None) -> Callable[..., Any]:
    """Count the CPU time of a function. name: None takes that of the kernel's function which it is given."""

    def wrapper(*arguments: Any) -> Any:
        began = time.thread_time()
        try:
            return function(*arguments)
        finally:
            SPENT[name or arguments[1]] += time.thread_time() - began

    return wrapper


def foreign_threads() -> dict[int, float]:
    """Return the CPU seconds of each thread that Python did not start."""
    own = {thread.native_id for thread in threading.enumerate()}
    return {one.id: one.user_time + one.system_time for one in psutil.Process().threads() if one.id not in own}


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clip", type=Path)
    with setting_up():  # as the command does
        clip, upscaler = parser.parse_args().clip, load_upscaler("lite-x2")
    threads, flush, write_segments, took = {}, Encoder.flush, run.write_segments, {}

    def flushed(encoder: Encoder) -> Any:
        packets = flush(encoder)
        threads.update(foreign_threads())
        return packets

    def written(*arguments: Any) -> None:
        before, cpu_s, wall_s = foreign_threads(), time.process_time(), time.perf_counter()
        write_segments(*arguments)
        took.update(total=time.process_time() - cpu_s, wall=time.perf_counter() - wall_s)
        SPENT["encoder"] = sum(seconds for thread, seconds in threads.items() if thread not in before)

    Binding.by_rows, Encoder.flush, run.write_segments = timed(Binding.by_rows), flushed, written
    recurrent.coarse_flow = timed(recurrent.coarse_flow, "optical flow")
    with tempfile.TemporaryDirectory() as folder:
        frames = upscale(clip, Path(folder, "out.mp4"), model=upscaler, encoding=Encoding(preset="medium")).frames
    stages = {**SPENT, "serial": took["total"] - SPENT.total(), **took}
    row = {name: round(1000 * seconds / frames, 1) for name, seconds in stages.items()}
    print(json.dumps(row | {"start_and_end_s": round(time.process_time() - took["total"], 2)}))


if __name__ == "__main__":
    main()
