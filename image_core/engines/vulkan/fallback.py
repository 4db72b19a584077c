"""Check a GPU's results, and fall back from half precision to float32, and from there to the CPU."""

import atexit
import threading
import weakref
from collections.abc import Callable, Sequence
from functools import cache

import numpy as np

from image_core.engines.vulkan.gpus import Gpu
from image_core.engines.vulkan.graph import GraphWriter
from image_core.engines.vulkan.instance import start_drivers
from image_core.engines.vulkan.runtime import FullMemoryError, GpuError, Graph
from image_core.kernel.binding import Floats

IMAGE_TOLERANCE = 0.004
"""The RMS difference from the CPU that is allowed: half an 8-bit code value. Latents are about as large as images."""

CHECK_SPACING = 8
"""Calls 1, 8, 64 and so on are compared with the CPU: the first frame may be black, which proves little."""


class GpuStatus:
    """Hold what all networks on a GPU share. They take turns, and so reuse the same VRAM."""

    def __init__(self, gpu: Gpu) -> None:
        self.gpu = gpu
        self.lock = threading.Lock()
        self.is_lost = False
        self.networks: weakref.WeakSet[GpuNetwork] = weakref.WeakSet()
        start_drivers()  # first, so that the instance is destroyed after the networks
        atexit.register(self.close)

    def close(self) -> None:
        """Wait for the running call, allow no other, and release the networks.

        A thread that is inside ncnn at exit aborts the process, and so does a network that outlives the instance.
        """
        self.is_lost = True
        with self.lock:
            for network in self.networks:
                if network.graph:
                    network.graph.release()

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
    """Run a network from any thread. The GPU gets it at the first call.

    is_scheduled: a `Scheduler` calls it, which answers a MemoryError with smaller tiles.
    """

    def __init__(
        self,
        written: GraphWriter,
        status: GpuStatus,
        report: Callable[[str], None],
        half: bool,
        tolerance: float,
        is_scheduled: bool = False,
    ) -> None:
        self.is_scheduled = is_scheduled
        self.written = written
        self.status = status
        self.report = report
        self.half = half
        self.tolerance = tolerance
        self.graph: Graph | None = None
        self.calls = 0
        self.next_check = 1
        with status.lock:
            status.networks.add(self)

    def run(
        self, planes: Sequence[Floats], on_cpu: Callable[[], Floats], text: Floats | None = None, clamp: bool = False
    ) -> Floats:
        """Do as `Graph.run`. on_cpu: computes the same. clamp: limit the result to [-1, 1]."""
        on_cpu = cache(on_cpu)
        with self.status.lock:
            needs_check = self.calls + 1 == self.next_check
            while not self.status.is_lost:
                try:
                    self.graph = self.graph or Graph(self.written, self.status.gpu, self.half)
                    result = self.graph.run(planes, text)
                except GpuError as error:
                    if self.is_scheduled and isinstance(error, FullMemoryError):
                        raise
                    self.status.give_up(str(error), self.report)
                    break
                needs_check |= not is_plausible(result)
                if clamp:
                    result.clip(-1, 1, out=result)
                if not needs_check or np.sqrt(np.square(result - on_cpu(), dtype=np.float64).mean()) <= self.tolerance:
                    self.count_call()
                    return result
                self.step_down()
        return on_cpu()

    def count_call(self) -> None:
        self.calls += 1
        if self.calls == self.next_check:
            self.next_check *= CHECK_SPACING

    def step_down(self) -> None:
        if not self.half:
            self.status.give_up("it computes wrong results", self.report)
        self.half = False
        self.graph = None


def is_plausible(result: Floats) -> bool:
    """Return False for an overflow, and for the zeros that a driver may return after a reset."""
    return bool(np.isfinite(result).all() and result.any())
