"""Run the embedded model on a GPU through Vulkan, and on the CPU from when the GPU fails."""

import ctypes
import io
import threading
from collections.abc import Callable
from dataclasses import dataclass

import ncnn
import numpy as np
import torch
from torch import Tensor

from image_core.device.memory import SMALLEST_TILE_PX
from image_core.vulkan.gpus import Gpu
from image_core.vulkan.graph import GraphWriter

VERSION = 1
"""Counts up with every change of a bit of the results."""

TOLERANCE = 0.004
"""How far a GPU's first results may be from the CPU's: half an 8-bit code value. Latents are about as large."""

NO_MEMORY = -100
"""What ncnn returns where a GPU has none left."""

HALVES = ("use_fp16_packed", "use_fp16_storage", "use_fp16_arithmetic", "use_bf16_packed", "use_bf16_storage")

_address_of = ctypes.pythonapi.PyCapsule_GetPointer
_address_of.restype, _address_of.argtypes = ctypes.c_void_p, (ctypes.py_object, ctypes.c_char_p)


class GpuError(RuntimeError):
    """Report that a GPU has not computed."""


class Weights(ncnn.DataReader):
    """Give weights to ncnn as it asks for them; handed over as a whole it would read them later, when they are gone."""

    def __init__(self, weights: bytes) -> None:
        super().__init__()
        self.stream = io.BytesIO(weights)

    def read(self, buffer: object, size: int) -> int:
        """Copy the next bytes to where ncnn wants them, and return how many they are."""
        part = self.stream.read(size)
        ctypes.memmove(_address_of(buffer, None), part, len(part))
        return len(part)


class Graph:
    """Run a network on a GPU, one image after another, from any thread. The GPU gets it when it is first run."""

    def __init__(self, written: GraphWriter, gpu: Gpu) -> None:
        self.written, self.gpu, self.result = written, gpu, written.layers[-1].output
        self._lock, self._network = threading.Lock(), None

    def __call__(self, *inputs: Tensor) -> Tensor:
        """Return the results, (B, C, H, W). inputs: likewise, or texts (B, L, D). Raises MemoryError or GpuError."""
        return torch.stack([self.run_inference(*images) for images in zip(*inputs, strict=True)])

    def run_inference(self, *inputs: Tensor) -> Tensor:
        extractor = self.get_network().create_extractor()
        for number, tensor in enumerate(inputs):
            array = tensor.float().contiguous().numpy()
            extractor.input(f"in{number}", ncnn.Mat(array).clone())  # a copy: each channel begins where ncnn has it
        failure, result = extractor.extract(self.result)
        if failure == NO_MEMORY:
            raise MemoryError("the GPU is out of memory")
        if failure or result.empty():
            raise GpuError(f"it stopped computing (error {failure})")
        return torch.from_numpy(np.array(result))

    def get_network(self) -> "ncnn.Net":
        with self._lock:
            if self._network is None:
                self._network = load_network(self.written, self.gpu)
            return self._network


def load_network(written: GraphWriter, gpu: Gpu) -> "ncnn.Net":
    """Give a network to a GPU. Raises GpuError."""
    network = ncnn.Net()
    for name in HALVES:
        setattr(network.opt, name, False)
    network.opt.use_vulkan_compute = True
    network.set_vulkan_device(gpu.number)
    if network.load_param_mem(written.text()) or network.load_model(Weights(b"".join(written.weights))):
        raise GpuError("it does not take the model")
    return network


@dataclass
class GpuStatus:
    """Hold whether a GPU has always computed as it should; says it once when not."""

    gpu: Gpu
    report: Callable[[str], None]
    is_lost: bool = False

    def lose(self, why: str) -> None:
        """Leave the GPU."""
        if not self.is_lost:
            self.is_lost = True
            self.report(f"{self.gpu.name}: {why}; continuing on the CPU")


class WithFallback:
    """Compute a part of a model on a GPU, and on the CPU from when the GPU has failed.

    on_gpu, on_cpu: the same function. The first results are compared. unit_px: pixels along each side of one
    position of the first input.
    """

    def __init__(
        self, on_gpu: Callable[..., Tensor], on_cpu: Callable[..., Tensor], status: GpuStatus, unit_px: int
    ) -> None:
        self.on_gpu, self.on_cpu, self.status, self.unit_px = on_gpu, on_cpu, status, unit_px
        self.is_compared = False

    def __call__(self, *inputs: Tensor) -> Tensor:
        """Return the result. Raises MemoryError where less at once may fit."""
        if self.status.is_lost:
            return self.on_cpu(*inputs)
        try:
            result = self.on_gpu(*inputs)
        except GpuError as error:
            self.status.lose(str(error))
            return self.on_cpu(*inputs)
        except MemoryError:
            height, width = inputs[0].shape[-2:]
            if len(inputs[0]) > 1 or height * width * self.unit_px**2 > SMALLEST_TILE_PX**2:
                raise
            self.status.lose("its memory is full")
            return self.on_cpu(*inputs)
        if not self.is_compared:
            expected = self.on_cpu(*inputs)
            if not torch.allclose(result, expected, atol=TOLERANCE, equal_nan=True):
                self.status.lose("it computes wrong results")
                return expected
            self.is_compared = True
        return result


def build_graph(gpu: Gpu, write: Callable[..., None], *modules: object) -> Graph:
    """Return the graph that a method of `GraphWriter` writes of a network."""
    writer = GraphWriter()
    write(writer, *modules)
    return Graph(writer, gpu)


def describe_version(gpu: Gpu) -> str:
    """Return what decides how results round."""
    return f"vulkan {VERSION} {ncnn.__version__} on {gpu.name}"
