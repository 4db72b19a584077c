"""Check a GPU's results, and fall back from half precision to float32, and from there to the CPU."""

import threading
from collections.abc import Callable, Sequence
from functools import cache

import numpy as np

from image_core.kernel.binding import Floats
from image_core.vulkan.gpus import Gpu
from image_core.vulkan.graph import GraphWriter
from image_core.vulkan.runtime import GpuError, Graph

IMAGE_TOLERANCE = 0.004
"""The RMS difference from the CPU that is allowed: half an 8-bit code value. Latents are about as large as images."""


class GpuStatus:
    """Hold what all networks on a GPU share. They take turns, and so reuse the same VRAM."""

    def __init__(self, gpu: Gpu) -> None:
        self.gpu = gpu
        self.lock = threading.Lock()
        self.is_lost = False

    def give_up(self, reason: str, report: Callable[[str], None]) -> None:
        if not self.is_lost:
            self.is_lost = True
            report(f"note: {self.gpu.name}: {reason}; continuing on the CPU")


_shared_status = cache(GpuStatus)


def open_gpu(gpu: Gpu) -> GpuStatus:
    """Return the shared status of a GPU. A model that is loaded after a failure tries it again."""
    if _shared_status(gpu).is_lost:
        _shared_status.cache_clear()
    return _shared_status(gpu)


class GpuNetwork:
    """Run a network from any thread. The GPU gets it at the first call, whose result is compared with the CPU's."""

    def __init__(
        self, written: GraphWriter, status: GpuStatus, report: Callable[[str], None], half: bool, tolerance: float
    ) -> None:
        self.written = written
        self.status = status
        self.report = report
        self.half = half
        self.tolerance = tolerance
        self.graph: Graph | None = None
        self.is_verified = False

    def run(
        self, planes: Sequence[Floats], on_cpu: Callable[[], Floats], text: Floats | None = None, clamp: bool = False
    ) -> Floats:
        """Do as `Graph.run`. on_cpu: computes the same. clamp: limit the result to [-1, 1]."""
        on_cpu = cache(on_cpu)
        with self.status.lock:
            while not self.status.is_lost:
                try:
                    self.graph = self.graph or Graph(self.written, self.status.gpu, self.half)
                    result = self.graph.run(planes, text)
                except GpuError as error:
                    self.status.give_up(str(error), self.report)
                    break
                self.is_verified &= is_plausible(result)
                if clamp:
                    result.clip(-1, 1, out=result)
                if self.is_verified:
                    return result
                if np.sqrt(np.square(result - on_cpu(), dtype=np.float64).mean()) <= self.tolerance:
                    self.is_verified = bool(np.ptp(planes[0], axis=(1, 2)).any())  # a black leader proves nothing
                    return result
                self.step_down()
        return on_cpu()

    def step_down(self) -> None:
        if not self.half:
            self.status.give_up("it computes wrong results", self.report)
        self.half = False
        self.graph = None


def is_plausible(result: Floats) -> bool:
    """Return False for an overflow, and for the zeros that a driver may return after a reset."""
    return bool(np.isfinite(result).all() and result.any())
