"""Find the GPU that Vulkan would compute on; torch is not needed for that."""

import importlib.util
from functools import cache
from typing import NamedTuple

from image_core.device.silence import silence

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
def find_gpu() -> Gpu | None:
    """Return the best GPU that a driver for Vulkan finds; None where there is none, or ncnn is not installed."""
    if importlib.util.find_spec("ncnn") is None:
        return None
    try:
        with silence():
            import ncnn

            found = []
            for number in range(ncnn.get_gpu_count()):
                facts = ncnn.get_gpu_info(number)
                found.append(Gpu(number, facts.device_name(), KINDS[min(facts.type(), len(KINDS) - 1)]))
            favourite = ncnn.get_default_gpu_index()
    except (ImportError, AttributeError):  # damaged, or built without Vulkan
        return None
    return min(found, key=lambda gpu: (KINDS.index(gpu.kind), gpu.number != favourite), default=None)


def free_vram(gpu: Gpu) -> int:
    """Return how many bytes of its memory the driver says that a program may take."""
    import ncnn

    device = ncnn.get_gpu_device(gpu.number)
    return int(device.get_heap_budget()) << 20 if device else 0
