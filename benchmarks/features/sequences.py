"""Time 2K image sequences of each format beside FFmpeg, which converts them to the same format.

`python -m benchmarks.features CLIP --only sequence` prints a line for each format, with CPU milliseconds for a frame.
"files" is reading and writing alone. "job" is `upscale --model none --scale 1`, which also hashes the source, keeps
checked segments to resume from, and syncs each file. Start-up is left out on both sides. Needs the extra exr.
"""

import os
import re
import shutil
import statistics
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator
from functools import partial
from pathlib import Path

from benchmarks.features.inputs import FFMPEG
from benchmarks.features.timing import count_children_cpu_s, measure
from osediff_video import VideoPlan, probe, upscale
from osediff_video.media.writing.frame_files import encode_file

SIZE = "2048x1556"
FORMATS = {
    "DPX, 10 bits": ("dpx", "-pix_fmt gbrp10le"),
    "DPX, 16 bits": ("dpx", "-pix_fmt rgb48le"),
    "EXR, half, ZIP": ("exr", "-format half -compression zip16"),
    "TIFF, 16 bits": ("tif", "-pix_fmt rgb48le -compression_algo raw"),
    "TIFF, 16 bits, Deflate": ("tif", "-pix_fmt rgb48le -compression_algo deflate"),
    "PNG, 16 bits": ("png", "-pix_fmt rgb48be"),
}
GRAIN = "noise=alls=8:allf=t,format=gbrp16le,gblur=sigma=0.5"
"""The blur fills all 16 bits, as a scanner does."""


def run_ffmpeg(source: Path, folder: Path, suffix: str, options: str) -> None:
    folder.mkdir()
    subprocess.run([*FFMPEG, "-i", source, *options.split(), folder / f"%d.{suffix}"], check=True)


def copy_files(plan: VideoPlan, folder: Path) -> None:
    folder.mkdir()
    for frame in plan.source.frames():
        (folder / str(frame.pts)).write_bytes(encode_file(frame, plan.encoder))


def time_formats(clip: Path, frames: int, turns: int, only: str) -> Iterator[dict[str, object]]:
    for name, (suffix, options) in FORMATS.items():
        if re.search(only, f"sequence of {name}"):
            with tempfile.TemporaryDirectory() as folder:
                os.environ["XDG_STATE_HOME"] = folder
                run_ffmpeg(clip, Path(folder, "in"), suffix, f"-vf scale={SIZE},{GRAIN} -frames:v {frames} {options}")
                times = time_format(Path(folder, "in", f"%d.{suffix}"), options, frames, turns)
            yield {"feature": f"sequence of {name}", "size": SIZE, "frames": frames} | times


def time_format(source: Path, options: str, frames: int, turns: int) -> dict[str, object]:
    target = source.parent.with_name("out")
    start_ffmpeg = partial(subprocess.run, [*FFMPEG, "-version"], capture_output=True)

    def time_frame(work: Callable[[], object], clock: Callable[[], float] = time.process_time) -> float:
        shutil.rmtree(target, ignore_errors=True)
        return 1000 * measure(work, clock).cpu_s / frames

    def take_turn() -> tuple[float, float, float]:
        ffmpeg_ms = time_frame(partial(run_ffmpeg, source, target, source.suffix[1:], options), count_children_cpu_s)
        ffmpeg_ms -= time_frame(start_ffmpeg, count_children_cpu_s)
        files_ms = time_frame(lambda: copy_files(probe(source, target, model="none", scale=1), target))
        return ffmpeg_ms, files_ms, time_frame(partial(upscale, source, target, model="none", scale=1))

    ffmpeg_ms, files_ms, job_ms = map(statistics.median, zip(*(take_turn() for _ in range(turns)), strict=True))
    times = {"ffmpeg_ms": round(ffmpeg_ms), "files_ms": round(files_ms), "job_ms": round(job_ms)}
    return times | {"files_ratio": round(files_ms / ffmpeg_ms, 2), "job_ratio": round(job_ms / ffmpeg_ms, 2)}
