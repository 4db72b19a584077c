"""Find what is fastest on this machine, and let later runs use it."""

import time
from collections.abc import Callable
from typing import Any

import numpy as np

from image_core.device.processor import cores
from image_core.device.workers import WorkerLayout
from image_core.engines.tuned import Tuned, machine, write_tuned
from image_core.engines.vulkan.gpus import find_gpu
from image_core.images import ImageArray
from image_core.kernel.choice import find_kernel
from image_core.options.upscale import Engine
from image_core.upscalers.interface import Upscaler
from osediff_video.api.model import load_upscaler
from osediff_video.workflow.bench.clip import picture


def tune(model: str = "lite", report: Callable[[str], None] = lambda _: None) -> dict[str, Any]:
    """Find the engine and the number of workers that upscale most frames a second here, and let later runs use them.

    An engine counts only if its image is no further from torch's in float32 than torch's own in the precision that is
    used, or one level of 255.

    Returns the frames a second of everything that was tried, and what was written.
    """
    exact = load_upscaler(model, device="cpu", precision="fp32", engine="torch")([picture(0)])[0]
    allowed, rates = 1, {}
    for engine in engines():
        upscaler = load_upscaler(model, device="cpu", engine=engine)
        checked = upscaler
        if engine == "vulkan":  # it checks its half precision by itself
            checked = load_upscaler(model, device="cpu", precision="fp32", engine=engine)
        off = largest_difference(checked([picture(0)])[0], exact)
        if engine == "torch":
            allowed = max(allowed, off)
        elif off > allowed:
            report(f"{engine}: its images are {off} code values from those of torch in float32, so it is not chosen")
            continue
        for workers in range(1, cores() + 1):
            rates[engine, workers] = measure_fps(upscaler, workers)
            report(f"{engine}, {workers} at once: {rates[engine, workers]:.2f} fps")
    engine, workers = max(rates, key=lambda key: rates[key])
    file = write_tuned(Tuned(engine, workers))
    report(f"later runs use {engine} with {workers} at once; delete {file} to undo that")
    tried = {f"{engine} {workers}": round(rate, 2) for (engine, workers), rate in rates.items()}
    return {
        "machine": machine(),
        "model": model,
        "tried_fps": tried,
        "engine": engine,
        "workers": workers,
    }


def engines() -> list[Engine]:
    """Return the engines that are here, torch first."""
    card = find_gpu()
    found: list[tuple[Engine, object]] = [
        ("kernel", find_kernel()),
        ("vulkan", card is not None and card.kind != "software"),
    ]
    return ["torch", *(name for name, there in found if there)]


def measure_fps(upscaler: Upscaler, workers: int, each: int = 3) -> float:
    """Return the frames a second of so many workers, after one frame for each that prepares them."""
    with upscaler.workers.running(WorkerLayout(workers, 1)):
        upscaler([picture(number) for number in range(workers)])
        images = [picture(number) for number in range(each * workers)]
        started = time.perf_counter()
        upscaler(images)
        return len(images) / (time.perf_counter() - started)


def largest_difference(one: ImageArray, other: ImageArray) -> int:
    """Return by how many levels two images differ at most."""
    return int(np.abs(one.astype(int) - other).max())
