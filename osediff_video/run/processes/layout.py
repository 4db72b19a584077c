"""Decide how many processes share a job. One process uses further cores less and less well."""

import math
import sys
from dataclasses import dataclass
from pathlib import Path

from image_core.device.free_memory import free_bytes, free_ram
from image_core.device.memory import GRAPH_BYTES, RESIDENT_BYTES, Size
from image_core.device.processor import default_threads
from image_core.upscalers.interface import Upscaler
from osediff_video.files.suffixes import PIPE
from osediff_video.media.reading.reader import VideoSource
from osediff_video.media.writing.encoder_threads import X264_BYTES, estimate_encoder_bytes
from osediff_video.options.video import torch_settings
from osediff_video.planning.plan import VideoPlan
from osediff_video.shots.scenes import Scenes
from osediff_video.sources.open import as_sequence

SERIAL, SERIAL_WITH_DETAIL, SERIAL_WITH_GPU = 0.2, 0.12, 0.3
"""Estimates of the share of its work that one process cannot spread over cores; see `benchmarks.ceiling`."""

START_SEGMENTS, CONTEXT_COST, MOST_SEGMENTS = 0.15, 0.5, 8
"""The cost of starting a process, and that of a frame around a task relative to one within it. The longest task."""

LEAST_PIXELS, LEAST_GPU_PIXELS = 40e6, 1e9
"""Of output for each process, or its start would take longer than it saves."""

BASE_BYTES, OUTPUT_BYTES, SOURCE_BYTES, SHARE_OF_FREE = 250e6, 340, 8, 0.7
"""The RAM of a process without its encoder: fixed, for each output pixel, and for each source pixel of lookahead."""

TORCH_BYTES, CONTEXT_BYTES, MOST_ON_GPU = 2e9, 0.8e9, 3
"""Estimates of what CUDA takes of RAM and of the GPU in each process. Older drivers allow three hardware encoders."""

FACES_BYTES = 2.5e9
FACES_OUTPUT_BYTES = 400
"""What `--faces` adds: torch with RestoreFormer, and for each output pixel the frames that wait for an anchor."""


@dataclass(frozen=True)
class Costs:
    """Predict the time of a job, in segments on one core. of_task: for its context and lookahead."""

    serial: float
    of_task: float = 0

    def estimate_time(self, segments: int, cores: int, count: int) -> float:
        # over many rounds the workers drift apart, and the last ends half a segment after the mean
        each = (
            math.ceil(segments / count) if segments <= MOST_SEGMENTS * count else (segments + (count - 1) / 2) / count
        )
        extra = START_SEGMENTS + self.of_task * (math.log2(min(each, MOST_SEGMENTS)) + max(1, each / MOST_SEGMENTS))
        return (each + extra * (count > 1)) * (self.serial + (1 - self.serial) * count / cores)

    def choose_count(self, segments: int, cores: int, most: int) -> int:
        counts = range(1, min(segments, cores, most) + 1)
        return min(counts, key=lambda count: self.estimate_time(segments, cores, count), default=1)


def can_share(plan: VideoPlan, model: Upscaler, scenes: Scenes) -> bool:
    """Return whether another process can rebuild the job quickly, and gets the same bits."""
    is_seekable = plan.path != PIPE and (isinstance(plan.source, VideoSource) or bool(as_sequence(plan.source)))
    free_settings = {"--temporal latent"} if model.uses_torch else set()  # the blend then loads nothing more
    is_heavy = model.generative or model.options.compile or not free_settings.issuperset(torch_settings(plan.options))
    if faces := model.options.faces:  # the memory is known only of the default restorer on a CPU
        is_heavy |= faces != "auto" or model.is_on_gpu
    has_other_device = (model.is_on_gpu or model.uses_torch) and model.device_type != "cuda"
    is_known = model.loaded_as is not None and not plan.stages
    is_python = Path(sys.executable or "").name.lower().startswith("python")  # not a program that embeds it
    is_fit = is_python and is_seekable and is_known and not (is_heavy or has_other_device)
    return is_fit and not scenes.needs_whole_video


def estimate_segments(plan: VideoPlan) -> int:
    return math.ceil((plan.info.frame_count_estimate or 0) / plan.segment_frames)


def get_serial_share(model: Upscaler) -> float:
    if model.is_on_gpu:
        return SERIAL_WITH_GPU
    return SERIAL_WITH_DETAIL if model.has_detail else SERIAL


def count_processes(plan: VideoPlan, model: Upscaler, segments: int, context: int = 0, lookahead: int = 0) -> int:
    """Return how many should make so many segments, within the cores and the free memory."""
    limits = [count_fitting(plan, model, lookahead), count_worthwhile(plan, segments, model.is_on_gpu)]
    if not (plan.encoder.codec.startswith("lib") or plan.encoder.codec in ("ffv1", "prores_ks", "png", "qtrle")):
        limits.append(MOST_ON_GPU)
    if model.is_on_gpu:
        limits.append(int(free_bytes(model.planner.device) / estimate_gpu_bytes(model, plan.upscaled_size)))
    costs = estimate_costs(plan, get_serial_share(model), context + lookahead)
    return costs.choose_count(segments, default_threads(), min(limits))


def count_worthwhile(plan: VideoPlan, segments: int, is_on_gpu: bool) -> int:
    """Return the most processes for which so many segments are enough work."""
    pixels = (plan.output_frames(segments * plan.segment_frames) or 0) * plan.height * plan.width
    if is_on_gpu:
        return min(MOST_ON_GPU, int(pixels / LEAST_GPU_PIXELS))
    return int(pixels / LEAST_PIXELS)


def estimate_costs(plan: VideoPlan, serial: float, frames_around_task: int) -> Costs:
    return Costs(serial, CONTEXT_COST * frames_around_task / plan.segment_frames)


def estimate_gpu_bytes(model: Upscaler, size: Size) -> float:
    """Return the GPU memory of one process: its context, the model's call, the graphs, and the frames in its queues."""
    workload = model.scheduler.workload_for(*size)
    batch = model.scheduler.count_batch(*size) if model.has_latent else 1  # the others compute one frame at a time
    needed = CONTEXT_BYTES + model.planner.bytes_per_pixel * batch * workload.pixels(*size) / workload.batch
    if model.find_array_device(size):
        needed += (GRAPH_BYTES + RESIDENT_BYTES) * size[0] * size[1]
    return needed


def count_fitting(plan: VideoPlan, model: Upscaler, lookahead: int) -> int:
    """Return how many processes the free RAM holds. Fewer have more threads each, and so larger encoders."""
    pixels = plan.height * plan.width
    each = BASE_BYTES + OUTPUT_BYTES * pixels + SOURCE_BYTES * lookahead * plan.info.height * plan.info.width
    if model.options.faces:
        each += FACES_BYTES + FACES_OUTPUT_BYTES * pixels
    if model.is_on_gpu:
        each += TORCH_BYTES
    room = SHARE_OF_FREE * free_ram()
    cores = default_threads()
    segments = plan.encoder.intermediate
    for count in range(cores, 1, -1):
        encoder = estimate_encoder_bytes(segments.codec, dict(segments.options), math.ceil(cores / count))
        if count * (each + (encoder or X264_BYTES) * pixels) <= room:
            return count
    return 1


def divide_memory(model: Upscaler, count: int) -> int:
    """Return the bytes of the device that each of so many workers may plan with."""
    return max(1, int(free_bytes(model.planner.device) / count - CONTEXT_BYTES * model.is_on_gpu))


def estimate_speedup(plan: VideoPlan, model: Upscaler, frames: int) -> float:
    """Return how much faster so many frames go than a sample in one process. A GPU may be busy with one already."""
    if model.is_on_gpu or not can_share(plan, model, Scenes(plan.options)):
        return 1.0
    costs, segments, cores = Costs(get_serial_share(model)), math.ceil(frames / plan.segment_frames), default_threads()
    alone, shared = (costs.estimate_time(segments, cores, one) for one in (1, count_processes(plan, model, segments)))
    return alone / shared


def choose_task_size(done: int, left: int, workers: int) -> int:
    """Return the segments of the next task: few at first and last, so that no worker waits."""
    return max(1, min(MOST_SEGMENTS, 1 + (2 + 2 * done) // workers, math.ceil(left / (1.5 * workers))))
