"""Compare predicted with real time and file size: python -m benchmarks.estimates CLIP... [--size auto] [--cpu-time].

For each clip it prints prediction / truth for `probe --estimate`, and for the first values of the progress line.
"""

import argparse
import tempfile
import time
from pathlib import Path
from types import SimpleNamespace

from osediff_video import Progress, UpscaleOptions, VideoOptions, load_upscaler, run, upscale
from osediff_video.options import Order
from osediff_video.workflow.preview import quick_sample


def compare(clip: Path, model: str, scale: float, size: str | None) -> str:
    """Upscale a clip and return its row of the table."""
    upscaler, video, seen = load_upscaler(model, UpscaleOptions(scale)), VideoOptions(size=size), list[Progress]()
    with tempfile.TemporaryDirectory() as folder:
        target = Path(folder) / "out.mkv"
        sample = quick_sample(Order(clip, target, scale, options=video), upscaler)
        result = upscale(clip, target, model=upscaler, video=video, progress=seen.append)
        real_s, real_bytes = result.elapsed_s, target.stat().st_size
    times = [f"{(one.elapsed_s + one.eta_s) / real_s:.2f} at frame {one.frames}" for one in seen if one.eta_s]
    sizes = [f"{one.estimated_bytes / real_bytes:.2f} at frame {one.frames}" for one in seen if one.estimated_bytes]
    probed = [f"{(sample.whole_s or 0) / real_s:.2f}", f"{(sample.whole_bytes or 0) / real_bytes:.2f}"]
    real = [clip.stem, upscaler.name, str(result.frames), f"{real_s:.1f}", f"{real_bytes / 1e3:.0f}"]
    return f"| {' | '.join([*real, *probed, *(times[:1] or ['']), *(sizes[:1] or [''])])} |"


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("clips", nargs="+", type=Path)
    parser.add_argument("--model", default="auto")
    parser.add_argument("--scale", type=float, default=2)
    parser.add_argument("--size")
    parser.add_argument("--cpu-time", action="store_true", help="count CPU time, for a single core that others share")
    given = parser.parse_args()
    if given.cpu_time:
        run.time = SimpleNamespace(monotonic=time.process_time)
    print("| clip | model | frames | seconds | kB | probe: time | probe: size | running: time | running: size |")
    print(f"|{'---|' * 9}")
    for clip in given.clips:
        print(compare(clip, given.model, given.scale, given.size), flush=True)


if __name__ == "__main__":
    main()
