"""Time the parts of a model, and hold them against what this machine could do at most."""

import statistics
import time
from collections.abc import Callable, Mapping
from typing import Any

import torch

from image_core.device.runtime_estimate import gmac_per_second
from image_core.device.workers import WorkerLayout
from image_core.images import LATENT_PX, pad_to_multiple, resize_bicubic, to_tensor
from image_core.upscalers.arrays import upsample
from image_core.upscalers.interface import Batch, Request, Upscaler
from image_core.upscalers.restored import find_one_step, get_first_stage
from osediff_video.workflow.bench.clip import HEIGHT, SCALE, WIDTH, picture
from osediff_video.workflow.bench.complexity import COUNTED_PX


def list_parts(
    upscaler: Upscaler,
    dtype: torch.dtype,
    autoencoder_dtype: torch.dtype,
    gmac_512: Mapping[str, float],
    rounds: int = 3,
    counted: bool = True,
) -> dict[str, Any]:
    """Return milliseconds of each part for one image on one core, or on a GPU, and the share of the machine's peak.

    gmac_512: of each part that runs. Each is held against the peak in its own precision. counted: the engine makes
    all of these multiplications; of the kernel, which makes fewer, and of 8 bits the share is None.
    """
    images = [picture(0)]
    large = [resize_bicubic(images[0], HEIGHT * SCALE, WIDTH * SCALE)]
    model, compact = find_one_step(upscaler, "timing its parts"), get_first_stage(upscaler)
    generator, size = model.generator, (HEIGHT * SCALE, WIDTH * SCALE)
    with upscaler.workers.running(WorkerLayout(1, 1)), torch.inference_mode():
        image = pad_to_multiple(to_tensor(large), LATENT_PX).to(model.device)
        workload = upscaler.scheduler.workload_for(*size)
        latent = generator.encode(image)
        clean = generator.as_clean(latent)
        work: dict[str, Callable[[], Any]] = {
            "double": lambda: compact and compact(images),
            "enlarge": lambda: upsample(images[0], size),
            "encode": lambda: generator.encode(image),
            "denoise": lambda: generator.denoise(latent, model.embedding),
            "decode": lambda: generator.decode(clean, image),
            "whole": lambda: upscaler.forward(Batch([Request(images[0])], size, workload)),
        }
        work = {name: call for name, call in work.items() if name in ("enlarge", "whole", *gmac_512)}
        seconds = {name: median_seconds(call, upscaler.device, rounds) for name, call in work.items()}
        peaks = {kind: gmac_per_second(upscaler.device, kind) for kind in {dtype, autoencoder_dtype}}
    share = size[0] * size[1] / COUNTED_PX**2
    done = {name: value * share for name, value in gmac_512.items()}
    own = {name: peaks[dtype if name == "denoise" else autoencoder_dtype] for name in done}
    used = round(share_of_peak(done, own, sum(seconds[name] for name in done)), 2)
    return {
        "ms": {name: round(1000 * value, 2) for name, value in seconds.items()},
        "peak_gmac_per_s": {str(kind).removeprefix("torch."): round(peak, 1) for kind, peak in peaks.items()},
        "share_of_peak": used if counted else None,
    }


def share_of_peak(done: Mapping[str, float], peaks: Mapping[str, float], seconds: float) -> float:
    """Return the least time that the parts could take over the time that they took.

    done: what each multiplies, in 1e9. peaks: how much of that a second could hold, in its precision.
    """
    return sum(value / peaks[name] for name, value in done.items()) / seconds


def median_seconds(work: Callable[[], Any], device: torch.device, rounds: int) -> float:
    """Return the median time of calls after one that prepares."""
    time_calls(work, device, 1)
    return time_calls(work, device, rounds)


def time_calls(work: Callable[[], Any], device: torch.device, count: int) -> float:
    seconds = []
    for _ in range(count):
        started = time.perf_counter()
        work()
        if device.type == "cuda":
            torch.cuda.synchronize(device)
        seconds.append(time.perf_counter() - started)
    return statistics.median(seconds)
