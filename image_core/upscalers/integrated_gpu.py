"""Time an integrated GPU against the CPU, once, and move a model to it if it is faster."""

import timeit
from contextlib import suppress
from functools import partial
from typing import cast

import numpy as np

from image_core.engines.tuned import read_gpu_speedup, read_tuned, write_gpu_speedup
from image_core.engines.vulkan.gpus import TIMED_KINDS, find_gpu
from image_core.models.catalogue import find_model
from image_core.networks.compact.doubler import FrameInput
from image_core.options.upscale import Engine, UpscaleOptions
from image_core.upscalers.by_name import load_upscaler, reload_upscaler
from image_core.upscalers.choice import runs_on_vulkan
from image_core.upscalers.compact import CompactUpscaler
from image_core.upscalers.interface import Upscaler

FRAME_SIZE = 360, 640
TURNS = 3


def move_to_faster_device(model: Upscaler) -> Upscaler:
    """Return the model for a long job. Whatever the user chose, or `bench --tune` found, stays."""
    asked = model.loaded_as
    if asked is not None and model.runtime is not None and model.runtime.has_left_gpu:  # in an earlier job
        precision = "fp32" if asked["precision"] == "fp32" else "auto"
        return reload_upscaler(model, device="cpu", engine="auto", precision=precision)
    if asked is None or model.is_on_gpu or {asked["device"], asked["engine"], asked["precision"]} != {"auto"}:
        return model
    if not runs_on_vulkan(find_model(str(asked["model"]))) or read_tuned():
        return model
    gpu = find_gpu()
    if gpu is None or gpu.kind not in TIMED_KINDS:
        return model
    speedup = read_gpu_speedup(gpu)
    if speedup is None:
        speedup = measure_speedup()
        with suppress(OSError):  # then the next job measures again
            write_gpu_speedup(gpu, speedup)
        found = f"has {speedup:.1f} times the speed of the CPU" if speedup else "failed a test"
        model.report(f"{gpu.name} {found}, so the {'GPU' if speedup > 1 else 'CPU'} is used from now on")
    return reload_upscaler(model, engine="vulkan") if speedup > 1 else model


def measure_speedup() -> float:
    """Return how many times as fast the GPU restores a frame; 0 if it fails."""
    messages: list[str] = []
    on_gpu = time_restoration("vulkan", messages)
    if any(message.startswith("note:") for message in messages):
        return 0.0
    return time_restoration("auto", messages) / on_gpu


def time_restoration(engine: Engine, messages: list[str]) -> float:
    """Return the shortest time for one frame. The first turn compiles, and compares the GPU with the CPU."""
    options = UpscaleOptions(2, denoise=0.3)
    model = load_upscaler("lite-x2", options, device="cpu", engine=engine, report=messages.append)
    height, width = FRAME_SIZE
    noise = np.random.default_rng(0)
    luma = noise.normal(128, 8, FRAME_SIZE).astype(np.float32)
    chroma = noise.normal(128, 4, (2, height // 2, width // 2)).astype(np.float32)
    restore = partial(cast(CompactUpscaler, model).double, FrameInput(luma, chroma), (2 * height, 2 * width))
    return min(timeit.repeat(restore, number=1, repeat=1 + TURNS))
