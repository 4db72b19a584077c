"""Fail the n-th read, write, rename or sync of a small job, once and lastingly, as SQLite tests its I/O.

    python -m tests.support.io_faults FOLDER [--sources mkv ts] [--sample 20]

Every run must end with the bits of an undisturbed one, or with one line, after which repeating gives those bits.
It prints the counts and every run that breaks this rule. Without --sample, it tries some 3,400 faults.
Needs Linux and a C compiler.
"""

import argparse
import ctypes
import gc
import hashlib
import importlib
import os
import pkgutil
import random
import shutil
import subprocess
import sys
import traceback
from collections import Counter
from dataclasses import dataclass
from fractions import Fraction
from multiprocessing.sharedctypes import RawArray
from pathlib import Path

import av
import numpy as np
from PIL import Image

import osediff_video
from cli.main import cli
from image_core.storage import reading

KINDS = ("read", "write", "rename", "sync")
FRAMES, RATE = 28, 6  # two segments
SOURCES = {
    # name: video codec, audio codec, output, model
    "mkv": ("libx264", "flac", "out.mkv", "fast"),
    "mp4": ("libx264", "aac", "out.mp4", "none"),
    "ts": ("libx264", "mp2", "out.mkv", "none"),
    "avi": ("mpeg4", "pcm_s16le", "out.mkv", "none"),
    "frames": (None, None, "out", "none"),
}


@dataclass(frozen=True)
class Fault:
    kind: str
    call: int
    lasts: bool

    def __str__(self):
        return f"{self.kind} {self.call} {'and all later ones' if self.lasts else 'once'}"


def write_source(folder, name):
    """Write noisy frames, so that a video takes several reads of FFmpeg's 32 KB."""
    noise = np.random.default_rng(0)
    video_codec, audio_codec, _, _ = SOURCES[name]
    if video_codec is None:
        (folder / name).mkdir()
        for number in range(FRAMES):
            Image.fromarray(noise.integers(0, 255, (16, 16, 3), np.uint8)).save(folder / name / f"{number:03}.png")
        return folder / name
    with av.open(str(folder / f"in.{name}"), "w") as container:
        video = container.add_stream(video_codec, RATE, {"g": "12", "crf": "14", "qmax": "3"}, width=32, height=16)
        audio = container.add_stream(audio_codec, 16000, layout="mono")
        for number in range(FRAMES):
            frame = av.VideoFrame.from_ndarray(noise.integers(0, 255, (16, 32, 3), np.uint8), "rgb24")
            frame.pts, frame.time_base = number, Fraction(1, RATE)
            container.mux(video.encode(frame))
            if number % 6 == 0:
                samples = av.AudioFrame.from_ndarray(noise.integers(-99, 99, (1, 2667), np.int16), "s16", "mono")
                samples.sample_rate, samples.pts = 16000, number * 2667
                container.mux(audio.encode(samples))
        container.mux(video.encode())
        container.mux(audio.encode())
    return folder / f"in.{name}"


def hash_result(path):
    """Hash all frames, or all tags, packets and timestamps: Matroska's identifiers are random."""
    digest = hashlib.sha256()
    if path.is_dir():
        for file in sorted(path.iterdir()):
            digest.update(file.name.encode() + file.read_bytes())
        return digest.hexdigest()
    with av.open(str(path)) as container:
        digest.update(repr([container.duration, container.metadata, [s.metadata for s in container.streams]]).encode())
        for packet in container.demux():
            digest.update(repr((packet.stream.index, packet.pts, packet.duration)).encode() + bytes(packet))
    return digest.hexdigest()


class Sweep:
    """Run the command on one source, each time in a forked process: the imports would take most of the time."""

    def __init__(self, folder, name):
        self.folder = folder
        self.log = folder.with_suffix(".log")
        self.calls = RawArray(ctypes.c_long, len(KINDS))
        folder.mkdir()
        _, _, output, model = SOURCES[name]
        self.output = folder / "results" / output
        self.arguments = [
            "upscale",
            str(write_source(folder, name)),
            "-o",
            str(self.output),
            "--scale",
            "2" if model == "fast" else "1",
        ]
        self.arguments += ["--model", model, *(["--codec", "ffv1"] if self.output.suffix else ["--fps", str(RATE)])]

    def clear(self):
        shutil.rmtree(self.output.parent, ignore_errors=True)
        self.output.parent.mkdir()

    def run(self, fault=None):
        """Return the exit code and the lines of output."""
        if child := os.fork():
            return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]), self.log.read_text().splitlines()
        code = 1
        try:
            self.start_command(fault)
        except SystemExit as end:
            code = end.code or 0
        except BaseException:
            traceback.print_exc()
        finally:
            self.calls[:] = [ctypes.CDLL(None).count_calls(kind) for kind in range(len(KINDS))]
            sys.stdout.flush()
            sys.stderr.flush()
            os._exit(code)

    def start_command(self, fault):
        log = os.open(self.log, os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
        os.dup2(log, 1)
        os.dup2(log, 2)
        os.environ["XDG_STATE_HOME"] = str(self.output.parent / "state")
        reading.RETRY_DELAYS_S = (0, 0)
        first = fault.call if fault else 0
        last = 1 << 30 if fault and fault.lasts else first
        kind = KINDS.index(fault.kind) if fault else -1
        ctypes.CDLL(None).arm_faults(bytes(self.folder), kind, ctypes.c_long(first), ctypes.c_long(last))
        cli(self.arguments)

    def list_faults(self):
        """Run undisturbed, and return a fault for each call of that run."""
        self.clear()
        code, lines = self.run()
        assert code == 0, lines
        self.expected = hash_result(self.output)
        counts = zip(KINDS, self.calls, strict=True)
        return [Fault(kind, call + 1, lasts) for kind, count in counts for call in range(count) for lasts in (0, 1)]

    def try_fault(self, fault):
        """Return "completed", "resumed", or what is wrong."""
        self.clear()
        code, lines = self.run(fault)
        outcome = "resumed" if code else "completed"
        if code:
            if fault.kind == "read" and not fault.lasts and "joining" not in lines[-1]:
                return f"not retried: {lines[-1]}"
            if code != 1 or not ends_with_one_line(lines):
                return f"exit code {code}: {lines[-4:]}"
            if "--restart" in lines[-1]:
                return f"advised to discard the work: {lines[-1]}"
            code, lines = self.run()
        if code:
            return f"repeating failed: {lines[-2:]}"
        return outcome if hash_result(self.output) == self.expected else f"other bits: {lines[-2:]}"


def ends_with_one_line(lines):
    errors = [line for line in lines if line.startswith(("Error", "Traceback", "Exception", "PyAV"))]
    return errors == lines[-1:] and lines[-1].startswith("Error: ")


def preload_library(folder):
    """Start this program again with the library that injects the faults."""
    library = folder / "io_faults.so"
    subprocess.run(["cc", "-shared", "-fPIC", "-o", library, Path(__file__).with_suffix(".c"), "-ldl"], check=True)
    os.execve(sys.executable, sys.orig_argv, os.environ | {"LD_PRELOAD": str(library), "OPENBLAS_NUM_THREADS": "1"})


def import_commands():
    for module in pkgutil.walk_packages(osediff_video.__path__, "osediff_video."):
        if module.name.split(".")[1] in ("api", "images", "job", "media", "sources"):
            importlib.import_module(module.name)
    importlib.import_module("osediff_video.workflow.batch.runner")
    importlib.import_module("cli.upscale")
    gc.freeze()


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("folder", type=Path, help="an empty folder to work in")
    parser.add_argument("--sources", nargs="+", choices=SOURCES, default=list(SOURCES))
    parser.add_argument("--kinds", nargs="+", choices=KINDS, default=KINDS)
    parser.add_argument(
        "--sample", type=int, help="at most so many faults of each kind and source, chosen with a fixed seed"
    )
    options = parser.parse_args()
    if not hasattr(ctypes.CDLL(None), "arm_faults"):
        preload_library(options.folder.resolve())
    import_commands()
    wrong = 0
    for name in options.sources:
        sweep = Sweep(options.folder.resolve() / name, name)
        faults = sweep.list_faults()
        for kind in options.kinds:
            chosen = [fault for fault in faults if fault.kind == kind]
            outcomes = Counter()
            count = min(options.sample or len(chosen), len(chosen))
            for fault in random.Random(name).sample(chosen, count):
                outcome = sweep.try_fault(fault)
                if outcome not in ("completed", "resumed"):
                    print(f"{name}, {fault}: {outcome}", flush=True)
                    outcome = "wrong"
                outcomes[outcome] += 1
            print(f"{name}, {len(chosen) // 2} calls of {kind}: {dict(outcomes)}", flush=True)
            wrong += outcomes["wrong"]
    sys.exit(bool(wrong))


if __name__ == "__main__":
    main()
