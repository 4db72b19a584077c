"""Find the GPU that Vulkan would compute on; torch is not needed for that."""

import importlib.util
from functools import cache
from typing import NamedTuple

from image_core.engines.vulkan.instance import start_drivers
from image_core.engines.vulkan.probe import Probe, load_probe

DISCRETE = "discrete GPU"
SOFTWARE = "software"
TIMED_KINDS = ("integrated GPU", "virtual GPU")
"""These may be slower than the CPU."""

KINDS = (DISCRETE, *TIMED_KINDS, SOFTWARE)
"""What Vulkan tells apart, in its order."""


class Gpu(NamedTuple):
    """Name a GPU. number: the driver's. kind: see KINDS."""

    number: int
    name: str
    kind: str


@cache
def get_probe() -> Probe:
    return load_probe() if importlib.util.find_spec("ncnn") else Probe([])


def find_gpu() -> Gpu | None:
    """Return the best GPU that a working Vulkan driver finds; None where there is none, or ncnn is not installed."""
    devices = get_probe().devices
    if not devices:
        return None
    best = devices[0]
    return Gpu(best["number"], best["name"], KINDS[min(best["type"], len(KINDS) - 1)])


def find_driver_failure() -> str | None:
    """Return how a Vulkan driver failed when it was started; None if none did."""
    failure = get_probe().failure
    return failure and f"a Vulkan driver {failure}"


def free_vram(gpu: Gpu) -> int:
    """Return how many bytes of its memory the driver says that a program may take."""
    start_drivers()
    import ncnn

    device = ncnn.get_gpu_device(gpu.number)
    return int(device.get_heap_budget()) << 20 if device else 0
