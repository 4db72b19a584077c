"""Measure a model on this machine: its size, and whole runs beside those of other programs."""

import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from image_core.engines.tuned import machine
from image_core.kinds import COMPACT
from image_core.models.catalogue import resolve_tier
from image_core.options.upscale import Engine, Precision
from image_core.upscalers.choice import Choice, choose_model
from osediff_video.options.video import VideoOptions
from osediff_video.planning.order import Order
from osediff_video.planning.plan import plan_video
from osediff_video.sources.open import open_source
from osediff_video.workflow.bench.clip import COMPACT_CLIP, FRAMES, HEIGHT, SCALE, WIDTH, first_frames, write_clip
from osediff_video.workflow.bench.complexity import count_complexity
from osediff_video.workflow.bench.long_job import time_long_job
from osediff_video.workflow.bench.peers import CRF, PRESET
from osediff_video.workflow.bench.programs import check_installed, lanczos_command, loop_command, upscale_command
from osediff_video.workflow.bench.whole_runs import runs_of

Report = Callable[[str], None]


def bench(
    model: str = "auto",
    *,
    source: Path | None = None,
    against: str | Sequence[str] | None = None,
    rounds: int = 3,
    device: str = "auto",
    precision: Precision = "auto",
    engine: Engine = "auto",
    report: Report = lambda _: None,
    frames: int | None = None,
    peer_frames: int | None = None,
    span_file: Path | None = None,
) -> dict[str, Any]:
    """Measure a model, and whole runs of `upscale` on a video in turns with other programs.

    source: a video; None makes a clip. frames: how many of its frames are used.
    against: "lanczos" is FFmpeg's, "span" the model `span_file` in onnxruntime, "peer" realesr-animevideov3 in ncnn,
    "plain" the same model in a plain loop. With one of the first two, "auto" is lite-x2.
    peer_frames: the last three stop after so many frames, and their time is extrapolated.
    With none of source, frames and against, a CPU also gets a "long_job" in several processes, if it is fast enough.
    Raises ModelNotFoundError, CheckpointError, or MediaError for a run that fails.
    """
    others = [against] if isinstance(against, str) else list(against or ())
    check_installed(others, span_file)
    if source is not None:
        open_source(source, VideoOptions())  # refused now, not after the model is counted
    model = "lite-x2" if resolve_tier(str(model)) == "auto" and {"lanczos", "span"} & set(others) else model
    choice = choose_model(model, device, precision, report, engine)
    path, is_compact = str(choice.bundle.path), choice.bundle.config.kind == COMPACT
    scale, (length, *shape) = (2, COMPACT_CLIP) if is_compact else (SCALE, (FRAMES, HEIGHT, WIDTH))
    row = model_facts(choice)
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        video = source.absolute() if source else write_clip(folder / "clip.mp4", frames or length, *shape)
        row["video"], target = video.name, folder / "result.mkv"
        if source and frames:
            video = first_frames(video, frames, folder / f"cut{video.suffix}")
        short = first_frames(video, peer_frames, folder / f"short{video.suffix}") if peer_frames else video
        info = open_source(video, VideoOptions())[0].info
        size = scale * info.height, scale * info.width
        flags = [f"--model={path}", f"--scale={scale}", f"--device={device}", f"--precision={precision}"]
        flags += [f"--engine={engine}", "--codec=x264", f"--crf={CRF}", f"--preset={PRESET}", "--pix-fmt=yuv420p"]
        known = {
            "upscale": upscale_command(video, target, flags),
            "lanczos": lanczos_command(video, target, size),
            "span": loop_command("span", short, target, size, str(span_file)),
            "peer": loop_command("peer", short, target, size),
            "plain": loop_command("plain", short, target, path, scale),
        }
        row["size"] = f"{info.width}x{info.height} to {size[1]}x{size[0]}"
        row |= runs_of({name: known[name] for name in ("upscale", *others)}, rounds, report)
        may_share = choice.device == "cpu" and choice.engine not in ("torch", "vulkan")
        if may_share and not (source or frames or others):
            plan = plan_video(Order(video, folder / "long.mkv", scale))
            if long_job := time_long_job(video, plan, path, flags, row["upscale"], report):
                row["long_job"] = long_job
        return row


def model_facts(choice: Choice) -> dict[str, Any]:
    """Return what runs and where, and its size."""
    precision: Precision = "fp16" if choice.half else choice.precision
    return {
        "machine": machine(),
        "model": choice.bundle.config.name,
        "device": choice.device,
        "precision": precision,
        "engine": choice.engine,
        **count_complexity(choice.bundle),
    }
