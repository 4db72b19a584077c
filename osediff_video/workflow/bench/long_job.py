"""Time a job that is long enough for `upscale` to share it among several processes."""

import math
import tempfile
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

from image_core.device.processor import default_threads
from image_core.options.upscale import UpscaleOptions
from image_core.upscalers.by_name import load_upscaler
from osediff_video.chain import build_pipeline
from osediff_video.planning.plan import VideoPlan
from osediff_video.run.processes import layout
from osediff_video.workflow.bench.clip import repeat_frames
from osediff_video.workflow.bench.programs import upscale_command
from osediff_video.workflow.bench.whole_runs import runs_of

MAX_SECONDS = 75
"""For the whole job at the speed of one process. Several should take less."""


def time_long_job(
    source: Path,
    plan: VideoPlan,
    model: str,
    flags: Sequence[str],
    short: dict[str, Any],
    report: Callable[[str], None],
    gpu: str = "",
) -> dict[str, Any] | None:
    """Run `upscale` with these flags once on a longer video, and return what it took.

    None where the short job had several processes already, or where no job within MAX_SECONDS would.
    source: repeated if it is too short. plan, short: the plan and the medians of a short job with the same flags.
    gpu: the UUID of the CUDA or ROCm GPU that runs it.
    """
    if short["processes"] > 1:
        return None
    fps = short["steady_fps"] or short["fps"]
    frames = choose_frames(plan, model, fps, is_on_gpu=bool(gpu))
    if frames is None:
        report(f"no long job: none that ends within {MAX_SECONDS} s would get several processes here")
        return None
    if frames <= short["frames"]:  # it was long enough, so something else held it to one process
        return None
    report(f"measuring a long job of {frames} frames")
    with tempfile.TemporaryDirectory() as name:
        video = repeat_frames(source, frames, Path(name, f"long{source.suffix}"))
        program = upscale_command(video, Path(name, "result.mkv"), flags)
        return {"rounds": 1} | runs_of({"upscale": program}, 1, report, gpu)["upscale"]


def choose_frames(plan: VideoPlan, model: str, fps: float, is_on_gpu: bool) -> int | None:
    """Return the length of source that gets the most processes within MAX_SECONDS; None if each length gets one.

    fps: the speed of one process.
    """
    max_segments = int(MAX_SECONDS * fps / plan.segment_frames)
    if max_segments < 2:
        return None
    counts = predict_processes(plan, model, max_segments, is_on_gpu)
    most = max(counts.values())
    if most == 1:
        return None
    lengths = [segments for segments, count in counts.items() if count == most]
    # with uneven shares, some processes idle for much of so short a job
    even_lengths = [segments for segments in lengths if segments % most == 0]
    frames = min(even_lengths or lengths) * plan.segment_frames
    return math.floor(frames * plan.source_frame_rate / plan.info.frame_rate)  # deinterlacing changes the rate


def predict_processes(plan: VideoPlan, model: str, max_segments: int, is_on_gpu: bool) -> dict[int, int]:
    """Return how many processes a job would get, by its number of segments. A GPU's free memory may allow fewer."""
    # on the GPU, this process would keep memory, which later measurements would count
    upscaler = load_upscaler(model, UpscaleOptions(plan.scale), device="cpu")
    pipeline = build_pipeline(plan, upscaler)
    context = pipeline.context_frames
    lookahead = pipeline.lookahead_frames
    lengths = range(1, max_segments + 1)
    if not layout.can_share(plan, upscaler, pipeline.analysis.scenes):
        return dict.fromkeys(lengths, 1)
    if not is_on_gpu:
        return {segments: layout.count_processes(plan, upscaler, segments, context, lookahead) for segments in lengths}
    costs = layout.estimate_costs(plan, layout.SERIAL_WITH_GPU, context + lookahead)
    counts = {}
    for segments in lengths:
        most = layout.count_worthwhile(plan, segments, is_on_gpu)
        counts[segments] = costs.choose_count(segments, default_threads(), most)
    return counts
