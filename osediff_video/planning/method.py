"""Decide what `--temporal auto` stands for in a job and whether it compiles, and describe how a job computes."""

import math
from dataclasses import replace
from importlib.util import find_spec

from image_core.device.choice import is_large_gpu
from image_core.engines.vulkan.gpus import find_gpu
from image_core.upscalers.interface import Upscaler
from osediff_video.options.video import Temporal
from osediff_video.planning.plan import VideoPlan
from osediff_video.shots.overrides import choose_detail_every

MIN_COMPILED_PIXELS = 2e10
"""Of output, about 10,000 frames at 1080p. A cautious estimate: `bench --case sd21-compiled` shows cost and gain."""


def resolve_temporal(plan: VideoPlan, model: Upscaler) -> VideoPlan:
    """Return the plan with "latent" or "pixel" in place of "auto"."""
    if plan.options.temporal != "auto":
        return plan
    temporal: Temporal = "latent" if suits_latent_blend(plan, model) else "pixel"
    return replace(plan, options=replace(plan.options, temporal=temporal))


def suits_latent_blend(plan: VideoPlan, model: Upscaler) -> bool:
    options = plan.options
    # the blend of a generative model adds flicker in fast scenes
    if model.device_type != "cuda" or not model.is_cascade or model.generative:
        return False
    if options.detail_every or options.realtime or options.uncertainty or options.shots or model.options.fast:
        return False
    if plan.info.color.is_hdr:  # the blend was trained on SDR
        return False
    is_tiled = model.scheduler.workload_for(*plan.upscaled_size).tile_px is not None
    return not is_tiled and is_large_gpu(model.planner.device)


def choose_compile(plan: VideoPlan, model: Upscaler) -> bool | None:
    """Return True for a job that is long enough to repay compiling, and otherwise the user's option."""
    is_suited = model.device_type == "cuda" and model.generative and model.has_latent
    if model.options.compile is not None or not is_suited:
        return model.options.compile
    pixels = (plan.info.frame_count_estimate or 0) * math.prod(plan.upscaled_size)
    is_whole = model.scheduler.workload_for(*plan.upscaled_size).tile_px is None
    return True if pixels >= MIN_COMPILED_PIXELS and is_whole and find_spec("triton") else None


def name_gpu(model: Upscaler) -> str | None:
    """Return the name of the GPU that runs a model; None for a CPU, and where the backend does not tell."""
    if model.device_type in ("cuda", "xpu"):
        import torch

        return str(getattr(torch, model.device_type).get_device_name(model.device))
    gpu = find_gpu() if model.uses_vulkan else None
    return gpu.name if gpu else None


def describe_method(plan: VideoPlan, model: Upscaler) -> str:
    """Return the device, the batch, the frames that the model runs on, and the temporal method."""
    options = resolve_temporal(plan, model).options
    other_device = model.provider if model.is_on_gpu and model.provider else model.planner.device
    batch = model.scheduler.count_batch(*plan.upscaled_size) if model.has_detail else 1
    every = choose_detail_every(options, model) if model.has_detail and not model.reads_clips else 1
    frames = {1: "every frame", "auto": "anchor frames"}.get(every, f"one frame in {every}")
    if options.realtime:
        frames = "the frames that it has time for"
    return f"device {name_gpu(model) or other_device}, batch {batch}, model on {frames}, temporal {options.temporal}"
