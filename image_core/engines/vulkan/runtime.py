"""Run a written network on a GPU with ncnn. Needs no torch."""

import ctypes
import io
from collections.abc import Sequence

import ncnn
import numpy as np

from image_core.engines.vulkan.gpus import Gpu
from image_core.engines.vulkan.graph import GraphWriter
from image_core.kernel.binding import Floats

VERSION = 2
"""Counts up with every change of a bit of the results."""

NO_MEMORY = -100
"""What ncnn returns where a GPU has none left."""

_address_of = ctypes.pythonapi.PyCapsule_GetPointer
_address_of.restype, _address_of.argtypes = ctypes.c_void_p, (ctypes.py_object, ctypes.c_char_p)


class GpuError(RuntimeError):
    """Report that a GPU has not computed."""


class FullMemoryError(GpuError, MemoryError):
    """Report that a GPU has too little memory for an input of this size."""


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
    """Hold a network on a GPU. half: features are stored in float16, and summed in float32. Raises GpuError."""

    def __init__(self, written: GraphWriter, gpu: Gpu, half: bool) -> None:
        self.output = written.layers[-1].output
        self.network = ncnn.Net()
        options = self.network.opt
        options.use_vulkan_compute = True
        options.use_fp16_packed = options.use_fp16_storage = half
        options.use_fp16_arithmetic = options.use_bf16_packed = options.use_bf16_storage = False
        self.network.set_vulkan_device(gpu.number)
        if self.network.load_param_mem(written.text()) or self.network.load_model(Weights(b"".join(written.weights))):
            raise GpuError("it cannot load the model")

    def run(self, planes: Sequence[Floats], text: Floats | None = None) -> Floats:
        """Return the output, (C, H, W). Raises GpuError.

        planes: (C, H, W) each, which are joined into one input. text: (L, D), for a network with attention.
        """
        height, width = planes[0].shape[1:]
        joined = ncnn.Mat(width, height, sum(map(len, planes)))
        np.concatenate(planes, out=np.asarray(joined))
        with self.network.create_extractor() as extractor:
            extractor.input("in0", joined)
            if text is not None:
                extractor.input("in1", ncnn.Mat(text).clone())
            failure, result = extractor.extract(self.output)
        if failure == NO_MEMORY:
            raise FullMemoryError("its memory is full")
        if failure or result.empty():
            raise GpuError(f"it stopped computing (error {failure})")
        return np.array(result)

    def release(self) -> None:
        """Give the GPU's memory back. The network cannot run afterwards."""
        self.network.clear()


def describe_version(gpu: Gpu, half: bool) -> str:
    """Return what decides how results round."""
    return f"vulkan {VERSION} {ncnn.__version__} on {gpu.name}{', half' if half else ''}"
