"""Measure a GPU: the default jobs beside the usual loop and the encoder alone, and sd21 beside plain diffusers."""

import tempfile
from collections.abc import Callable, Iterator, Sequence
from pathlib import Path
from typing import Any

import torch

from image_core.device.processor import cores
from osediff_video.job.encoder_pace import encoder_for_device
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.workflow.bench.clip import first_frames, write_clip
from osediff_video.workflow.bench.long_job import time_long_job
from osediff_video.workflow.bench.programs import loop_command, upscale_command
from osediff_video.workflow.bench.whole_runs import runs_of

JOBS = {"x4": ("lite", 4, (480, 640)), "x2": ("lite-x2", 2, (540, 960))}
"""The model, the scale, and the height and width of the synthetic clip."""

USUAL_CASES = (*JOBS, "sd21")
FRAMES = 384
Row = dict[str, Any]


def bench_gpu(
    cases: Sequence[str],
    device: str,
    source: Path | None,
    frames: int | None,
    rounds: int,
    report: Callable[[str], None],
) -> Row:
    """Return the GPU's name and a table of medians. speedup: of our program over the row's, after the start-up."""
    from osediff_video.workflow.bench.diffusion import time_sd21

    properties = torch.cuda.get_device_properties(device)
    gpu = f"GPU-{properties.uuid}"
    rows: list[Row] = []
    for case in sorted(cases, key=lambda case: case not in JOBS):  # sd21 leaves this process on the GPU
        report(f"measuring {case}")
        if case in JOBS:
            rows += time_job(case, device, gpu, source, frames, rounds, report)
        else:
            rows += time_sd21(device, gpu, case == "sd21-compiled", report)
    ours: Row = {}
    for row in rows:
        ours = ours if ours.get("case") == row["case"] else row
        row["speedup"] = round(ours["steady_fps"] / row["steady_fps"], 2)
    return {"gpu": properties.name, "cores": cores(), "torch": torch.__version__, "table": rows}


def time_job(
    case: str,
    device: str,
    gpu: str,
    source: Path | None,
    frames: int | None,
    rounds: int,
    report: Callable[[str], None],
) -> Iterator[Row]:
    """Yield a row for each program, and one for a long job of ours. All get the options of the job's encoder."""
    model, scale, shape = JOBS[case]
    with tempfile.TemporaryDirectory() as name:
        video = Path(name, f"clip{source.suffix if source else '.mp4'}")
        video = first_frames(source, frames or FRAMES, video) if source else write_clip(video, frames or FRAMES, *shape)
        short = first_frames(video, max(2, (frames or FRAMES) // 2), video.with_stem("short"))
        ours = Path(name, "ours.mkv")
        theirs = Path(name, "theirs.mkv")
        plan = plan_video(Order(video, ours, scale))
        x264 = dict(encoder_for_device(plan, is_on_gpu=True).options)
        flags = [f"--model={model}", f"--scale={scale}", f"--device={device}"]
        programs = {
            "upscale": upscale_command(video, ours, flags),
            "realesr-general": loop_command("general", short, theirs, plan.upscaled_size, device, x264),
            "encoder alone": loop_command("encoder", ours, theirs, x264),
        }
        label = f"{plan.info.width}x{plan.info.height} {case}"
        runs = runs_of(programs, rounds, report, gpu)
        for program in programs:
            yield {"case": f"{label}, x264", "program": program, "rounds": rounds} | runs[program]
        if long_job := time_long_job(source or video, plan, model, flags, runs["upscale"], report, gpu):
            yield {"case": f"{label}, long job", "program": "upscale"} | long_job
