"""Write unfinished jobs with the default model and encoder of a release: run it in a checkout of that release.

    git worktree add --detach OLD v0.3.0 && cd OLD && python HERE/write_default_jobs.py HERE/0.3.0

Each job has a source of 30 frames, NAME.mkv, and NAME_out.mp4.osediff, in which the first 24 frames are finished.
"""

import sys
from fractions import Fraction
from pathlib import Path
from typing import Any

import av
import numpy as np

sys.path.insert(0, "")
from osediff_video import Progress, Result, VideoOptions, upscale

SOURCES = {
    "x2": ("yuv420p", Fraction(1), 32),
    "anamorphic": ("yuv420p", Fraction(4, 3), 32),
    "ten_bit": ("yuv420p10le", Fraction(1), 32),
    "odd_size": ("yuv420p", Fraction(1), 34),
}
"""Pixel format, sample aspect ratio and width: the cases for which defaults are most likely to change."""

ARGUMENTS: dict[str, dict[str, Any]] = {
    "x2": {"scale": 2},
    "anamorphic": {"video": VideoOptions(size="48p")},
    "ten_bit": {"scale": 4},
    "odd_size": {"scale": 1.5},
}


def write_source(path: Path, pix_fmt: str, aspect: Fraction, width: int) -> None:
    """Encode a bar that moves over grey."""
    with av.open(str(path), "w") as container:
        stream = container.add_stream("libx264", rate=6, options={"crf": "30"})
        stream.codec_context.width = width
        stream.codec_context.height = 24
        stream.codec_context.pix_fmt = pix_fmt
        stream.time_base = Fraction(1, 6)
        stream.codec_context.sample_aspect_ratio = aspect
        for number in range(30):
            image = np.full((24, width, 3), 90, np.uint8)
            image[:, number : number + 4] = (230, 200, 40)
            frame = av.VideoFrame.from_ndarray(image, format="rgb24")
            frame.pts, frame.time_base = number, Fraction(1, 6)
            container.mux(stream.encode(frame))
        container.mux(stream.encode(None))


def run(folder: Path, name: str, stop_at: int | None = None) -> Result:
    """Run or resume a job. stop_at: the frame at which it is interrupted, as by Ctrl-C."""

    def watch(progress: Progress) -> None:
        if progress.frames == stop_at:
            raise KeyboardInterrupt

    return upscale(folder / f"{name}.mkv", folder / f"{name}_out.mp4", device="cpu", progress=watch, **ARGUMENTS[name])


if __name__ == "__main__":
    out = Path(sys.argv[1])
    for job, source in SOURCES.items():
        write_source(out / f"{job}.mkv", *source)
        try:
            run(out, job, stop_at=27)
        except KeyboardInterrupt:
            (out / f"{job}_out.mp4.osediff" / "lock").unlink(missing_ok=True)
