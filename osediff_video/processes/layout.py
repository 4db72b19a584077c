"""Decide how many processes share a job. One process uses further cores less and less well."""

import math
import sys
from pathlib import Path

from image_core.device.free_memory import free_ram
from image_core.device.processor import default_threads
from image_core.upscalers.interface import Upscaler
from osediff_video.media.reading.reader import VideoSource
from osediff_video.plan import VideoPlan
from osediff_video.runner.pipeline import Pipeline
from osediff_video.sources.folder import FolderSource
from osediff_video.suffixes import PIPE

THREAD_SCALING, START_SHARE = 0.7, 0.15
"""The speed of one process is taken as this power of its cores. Starting one costs this share of a segment."""

LEAST_PIXELS = 40e6
"""Of output for each process, or its start would take longer than it saves."""

BASE_BYTES, OUTPUT_BYTES, SOURCE_BYTES, SHARE_OF_FREE = 250e6, 500, 8, 0.7
"""The memory of a process: in any case, for each output pixel, and for each source pixel that it looks ahead."""


def can_share(pipeline: Pipeline, model: Upscaler) -> bool:
    """Return whether another process can rebuild the job, and needs nothing that a machine has only once."""
    plan = pipeline.plan
    is_seekable = plan.path != PIPE and isinstance(plan.source, VideoSource | FolderSource)
    is_light = not (model.uses_torch or plan.options.needs_torch or model.provider or model.planner.most_bytes)
    is_software = plan.encoder.codec.startswith("lib") or plan.encoder.codec in ("ffv1", "prores_ks", "png", "qtrle")
    is_known = model.loaded_as is not None and not plan.stages and not pipeline.analysis.scenes.needs_whole_video
    is_python = Path(sys.executable or "").name.lower().startswith("python")  # not a program that embeds it
    return is_python and is_seekable and is_light and is_software and is_known


def estimate_segments(plan: VideoPlan) -> int:
    return math.ceil((plan.info.frame_count_estimate or 0) / plan.segment_frames)


def count_processes(pipeline: Pipeline, segments: int) -> int:
    """Return how many should make so many segments, within the cores and the free memory."""
    plan, ahead = pipeline.plan, sum(stage.lookahead for stage in pipeline.stages)
    pixels = plan.height * plan.width
    each = BASE_BYTES + OUTPUT_BYTES * pixels + SOURCE_BYTES * ahead * plan.info.height * plan.info.width
    work = (plan.output_frames(segments * plan.segment_frames) or 0) * pixels
    return choose_count(segments, default_threads(), int(min(SHARE_OF_FREE * free_ram() / each, work / LEAST_PIXELS)))


def choose_count(segments: int, cores: int, most: int) -> int:
    def estimate_time(count: int) -> float:
        return (math.ceil(segments / count) + START_SHARE * (count > 1)) / (cores / count) ** THREAD_SCALING

    return min(range(1, min(segments, cores, most) + 1), key=estimate_time, default=1)
