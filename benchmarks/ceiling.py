"""Measure what limits the standard jobs to 1080p, and estimate their fps on more cores and with a GPU.

Prints a JSON line for each job, in CPU milliseconds per source frame on one core, without start-up:
all: with decoding and x264. gil: holds the GIL, so that only processes spread it; needs py-spy.
serial: nothing spreads it; it is the parent's analysis of the video, and the muxing and verification.
beside_gpu: left on the CPU with the pretended GPU of the tests, without its own work and x264; also for --checkout.
The estimates assume such cores, enough memory, and an infinitely fast GPU and encoder with eight cores. Linux only.
"""

import argparse
import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from pathlib import Path
from unittest.mock import patch

from benchmarks.against_checkout import HERE
from osediff_video import Encoding, load_upscaler, probe, upscale
from osediff_video.chain import build_pipeline
from osediff_video.run import video as run
from osediff_video.run.processes.layout import MOST_ON_GPU
from osediff_video.sources.bookmarks import Bookmarks

JOBS = {
    "lite-x2": (540, "--scale 2 --model lite-x2"),
    "restoring": (540, "--scale 2 --model lite-x2 --denoise 0.3"),
    "lite": (270, "--scale 4 --model lite"),
    "best": (270, "--scale 4 --model best"),
    "interpolation": (540, "--scale 2 --model none --interpolate 2x"),
}
FRAMES, FPS, SAMPLES_PER_S = 16, 25, 200

PROGRAM = """
import sys, time
on_device = []
if "cuda" in sys.argv:
    from tests.support import pretended
    route = pretended.Pretended.__torch_function__
    def time_call(mode, function, types, arguments=(), options=None):
        began = time.thread_time()
        result = route(mode, function, types, arguments, options)
        if any(isinstance(one, pretended.OnDevice) for one in pretended.found([arguments, result])):
            on_device.append(time.thread_time() - began)
        return result
    pretended.Pretended.__torch_function__ = time_call
    pretended.install("cuda")
from cli.main import cli
def measure(end):
    began = time.process_time() - sum(on_device)
    cli(["upscale", *sys.argv[2:], "--end", end], standalone_mode=False)
    return time.process_time() - sum(on_device) - began
measure("0.01")
print(*map(measure, sys.argv[1].split()), file=sys.stderr)
"""
ENDS = "0.01", str((FRAMES + 0.5) / FPS)


def measure_frame(checkout: Path, words: list[str]) -> float:
    """Return the CPU seconds that a further frame takes."""
    command, environment = (
        [sys.executable, "-c", PROGRAM, " ".join(ENDS), *words],
        os.environ | {"PYTHONPATH": str(checkout)},
    )
    done = subprocess.run(
        command, cwd=checkout, env=environment, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, check=True
    )
    short, long = map(float, done.stderr.splitlines()[-1].split())
    return (long - short) / FRAMES


def measure_gil(words: list[str], record: Path, cores: set[int]) -> float:
    """Return the seconds of a frame in which a stage or the encoder's thread holds the GIL."""
    spy = ["taskset", "-c", str(min(cores)), "py-spy", "record", "--gil", "--nonblocking", "-f", "raw", "-o", record]
    job = ["taskset", "-c", str(max(cores)), sys.executable, "-m", "cli", "upscale", *words, "--end", ENDS[1]]
    subprocess.run([*spy, "-r", str(SAMPLES_PER_S), "--", *job], capture_output=True, check=False)
    stacks = [line.rsplit(" ", 1) for line in record.read_text().splitlines()]
    once = "importlib", "find_damage", "pack_weights"
    steady = [
        int(count)
        for stack, count in stacks
        if ("_bootstrap_inner" in stack or "write_segments" in stack) and not any(name in stack for name in once)
    ]
    return sum(steady) / SAMPLES_PER_S / (FRAMES + 1)


def count_seconds(work: Callable[[], object]) -> float:
    began = time.process_time()
    work()
    return time.process_time() - began


def measure_serial(source: Path) -> float:
    pipeline, finish, seconds = build_pipeline(probe(source), load_upscaler("lite-x2")), run.finish_job, []
    frames = pipeline.analysis.frames(0, 0, Bookmarks(pipeline.plan.segment_frames, pipeline.lead_frames))
    next(frames)  # the damage of the whole video is part of start-up
    with patch.object(run, "finish_job", lambda *given: seconds.append(time.process_time()) or finish(*given)):
        count = upscale(source, model="none", scale=1, encoding=Encoding(crf=12, preset="ultrafast")).frames
    return (time.process_time() - seconds[0] + count_seconds(lambda: all(frames))) / count


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("clip", type=Path, help="16:9, some hundred frames")
    parser.add_argument("--checkout", type=Path)
    parser.add_argument("--jobs", nargs="+", choices=JOBS, default=list(JOBS))
    given, cores, serial = parser.parse_args(), os.sched_getaffinity(0), {}
    if not (shutil.which("py-spy") and shutil.which("ffmpeg")):
        parser.error("py-spy and ffmpeg must be installed")
    os.sched_setaffinity(0, {max(cores)})
    with tempfile.TemporaryDirectory() as folder:
        for name in given.jobs:
            height, options = JOBS[name]
            source = Path(folder, f"{height}.mp4")
            if height not in serial:
                reduction = ["-an", "-vf", f"scale={height * 16 // 9}:{height}", "-preset", "veryfast", "-crf", "21"]
                subprocess.run(
                    ["ffmpeg", "-v", "error", "-r", str(FPS), "-i", given.clip, *reduction, source], check=True
                )
                serial[height] = measure_serial(source)
            words = [str(source), *options.split()]
            to_file = [*words, "--overwrite", "-o", f"{folder}/out.mp4"]
            on_gpu = [*words, "--device", "cuda", "--precision", "fp32", "-o", "-", "--pipe-format", "y4m"]
            row = {"all": measure_frame(HERE, to_file), "gil": measure_gil(to_file, Path(folder, "gil"), cores)}
            row |= {"serial": serial[height], "beside_gpu": measure_frame(HERE, on_gpu)}
            if given.checkout:
                row["beside_gpu_other"] = measure_frame(given.checkout.resolve(), on_gpu)
            fps = {f"fps_{count}": 1 / (row["serial"] + row["all"] / count) for count in (8, 16)}
            fps["fps_gpu"] = 1 / (row["serial"] + max(row["gil"] / MOST_ON_GPU, row["beside_gpu"] / 8))
            figures = {key: 1000 * value for key, value in row.items()} | fps
            print(json.dumps({"job": name} | {key: round(value, 1) for key, value in figures.items()}), flush=True)


if __name__ == "__main__":
    main()
