"""Time whole processes in turns, their start included, and compare them round by round."""

import json
import re
import statistics
import subprocess
import sys
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, fields
from pathlib import Path
from typing import Any

import av

from image_core.errors import MediaError
from osediff_video.workflow.bench import stopwatch
from osediff_video.workflow.bench.programs import Program


@dataclass(frozen=True)
class Run:
    """Hold what one run took; None where unknown.

    cpu_s: of all its cores. peak_mb: of its largest process. steady_s: after its first frame.
    processes: how many shared the job to its end.
    """

    seconds: float
    cpu_s: float | None
    peak_mb: float | None
    first_frame_s: float | None = None
    steady_s: float | None = None
    gpu_percent: float | None = None
    gpu_mb: float | None = None
    processes: int = 1

    def seconds_for(self, frames: int, done: int) -> float:
        """Extrapolate from `done` frames to `frames`, counting the start once."""
        if self.first_frame_s is None or not 1 < done < frames:
            return self.seconds
        return self.first_frame_s + (self.seconds - self.first_frame_s) * (frames - 1) / (done - 1)


def runs_of(
    programs: Mapping[str, Program], rounds: int, report: Callable[[str], None], gpu: str = ""
) -> dict[str, Any]:
    """Return the medians of each program, and how "upscale" compares with the others. gpu: its UUID."""
    runs: dict[str, list[Run]] = {name: [] for name in programs}
    written = {}
    for number in range(rounds):
        for name, program in programs.items():
            report(f"run {number + 1} of {rounds}: {name}")
            runs[name].append(whole_process(program, gpu))
            written[name] = content(program.counted)
    frames = written["upscale"][0]
    row: dict[str, Any] = {"frames": frames, "rounds": rounds}
    row |= {name: medians(several, *written[name]) for name, several in runs.items()}
    for name in (name for name in programs if name != "upscale"):
        theirs = [run.seconds_for(frames, written[name][0]) for run in runs[name]]
        speeds = [seconds / own.seconds for seconds, own in zip(theirs, runs["upscale"], strict=True)]
        if written[name][0] < frames:
            row[name]["extrapolated_seconds"] = middle(theirs)
        is_floor = name == "lanczos"
        key, ratios = ("upscale_takes", [1 / one for one in speeds]) if is_floor else ("upscale_speedup", speeds)
        row[name] |= {key: middle(ratios), f"{key}_by_round": [round(ratio, 2) for ratio in ratios]}
        row.setdefault("times_as_fast", middle(speeds))  # of the first
        row.setdefault("by_round", [round(speed, 2) for speed in speeds])
    return row


def medians(runs: Sequence[Run], frames: int, megapixels: float) -> dict[str, Any]:
    """Return the speed of a program, and the median of everything that was measured."""
    seconds = statistics.median(run.seconds for run in runs)
    return {
        "frames": frames,
        "fps": round(frames / seconds, 2),
        "steady_fps": middle([run.steady_s and (frames - 1) / run.steady_s for run in runs]),
        "mp_per_s": round(megapixels / seconds, 2),
        **{field.name: middle([getattr(run, field.name) for run in runs]) for field in fields(Run)},
        "processes": statistics.median_low(run.processes for run in runs),  # a whole number, also of two rounds
    }


def middle(values: Sequence[float | None]) -> float | None:
    """Return the median, or None where something was not measured."""
    known = [value for value in values if value is not None]
    return round(statistics.median(known), 2) if len(known) == len(values) else None


def whole_process(program: Program, gpu: str = "") -> Run:
    """Run a program and return what it took. Raises MediaError with its last line if it fails."""
    command = [sys.executable, "-I", "-S", stopwatch.__file__, program.mark, gpu, *program.command]
    done = subprocess.run(command, capture_output=True, check=False)
    messages = done.stderr.decode(errors="replace")
    if done.returncode:
        lines = messages.strip().splitlines() or ["no message"]
        raise MediaError(f"a measured run failed with exit code {done.returncode}: {lines[-1]}")
    return Run(**json.loads(done.stdout), processes=read_processes(messages))


def read_processes(messages: str) -> int:
    """Return how many workers `upscale --json` has reported on standard error; 1 if none, or if it gave them up."""
    shared = re.search(r"(\d+) processes share the segments", messages)
    if shared is None or "continuing in one process" in messages:
        return 1
    return int(shared[1])


def content(path: Path) -> tuple[int, float]:
    """Return how many frames a video has, and how many million pixels they are together."""
    with av.open(str(path)) as reader:
        stream = reader.streams.video[0]
        frames = sum(1 for packet in reader.demux(stream) if packet.size)
        return frames, frames * stream.codec_context.height * stream.codec_context.width / 1e6
