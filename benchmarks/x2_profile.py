"""Profile a whole run of `lite-x2` on one core: CPU milliseconds per frame by stage, as one JSON line.

taskset -c 0 python -m benchmarks.x2_profile CLIP

The kernel's functions, optical flow and the encoder (x264 medium, with its threads) run in parallel on more cores.
`serial` is all the rest: decoding, scene detection, Python, and the start and the end of the job.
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
from osediff_video import Encoding, load_upscaler, upscale
from osediff_video.media.writing.encoder import Encoder
from osediff_video.restorers import recurrent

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
    clip, upscaler = parser.parse_args().clip, load_upscaler("lite-x2")
    before, threads, flush = foreign_threads(), {}, timed(Encoder.flush, "encoder")

    def flushed(encoder: Encoder) -> Any:
        packets = flush(encoder)
        threads.update(foreign_threads())
        return packets

    Binding.by_rows = timed(Binding.by_rows)
    Encoder.encode, Encoder.flush = timed(Encoder.encode, "encoder"), flushed
    recurrent.coarse_flow = timed(recurrent.coarse_flow, "optical flow")
    with tempfile.TemporaryDirectory() as folder:
        began = time.process_time()
        frames = upscale(clip, Path(folder, "out.mp4"), model=upscaler, encoding=Encoding(preset="medium")).frames
        total = time.process_time() - began
    SPENT["encoder"] += sum(seconds for thread, seconds in threads.items() if thread not in before)
    stages = {**SPENT, "serial": total - SPENT.total(), "total": total}
    print(json.dumps({name: round(1000 * seconds / frames, 1) for name, seconds in stages.items()}))


if __name__ == "__main__":
    main()
