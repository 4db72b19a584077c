"""Find the GPU that Vulkan would compute on; torch is not needed for that."""

import importlib.util
from functools import cache
from typing import NamedTuple

from image_core.device.silence import silence

KINDS = ("discrete GPU", "integrated GPU", "virtual GPU", "software")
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

            if not ncnn.get_gpu_count():
                return None
            number = ncnn.get_default_gpu_index()
            facts = ncnn.get_gpu_info(number)
            return Gpu(number, facts.device_name(), KINDS[min(facts.type(), len(KINDS) - 1)])
    except (ImportError, AttributeError):  # damaged, or built without Vulkan
        return None


def free_vram(gpu: Gpu) -> int:
    """Return how many bytes of its memory the driver says that a program may take."""
    import ncnn

    return int(ncnn.get_gpu_device(gpu.number).get_heap_budget()) << 20
