"""Run an ONNX model through onnxruntime, with the best execution provider that is installed."""

import math
import re
import threading
from pathlib import Path
from typing import Any

import torch
from torch import Tensor
from torch.nn import functional as F

from image_core.device.free_memory import free_bytes
from image_core.device.memory import SAYS_NO_MEMORY
from image_core.device.processor import default_threads
from image_core.device.tiling import run_tiled
from image_core.errors import CheckpointError, OutOfMemoryError
from image_core.kernel.feedforward import Conv
from image_core.networks.community.onnx_graph import read_graph
from image_core.networks.community.providers import CPU, import_runtime, provider_options
from image_core.networks.community.torch_network import BYTES_PER_PIXEL, PROBE_PX, TOLERANCE, X1_MEMORY

LEAST_PX, OVERLAP_PX, HALF_TOLERANCE = 16, 16, 5e-3
LEAST_BYTES_PER_PIXEL = 256
"""Of the input: two images of 32 channels."""
MULTIPLES = (1, 2, 4, 8, 16, 32, 64)
"""What a model may demand of free sizes without saying so."""
NO_MEMORY = (*SAYS_NO_MEMORY, "failed to allocate", "bad allocation", "8007000e")  # the last is DirectML's


class OnnxNetwork:
    """Load a model, and find its scale by trying it. Calls are those of `TorchNetwork`, on the CPU.

    gpu: the number of the GPU that a provider may use; None is the CPU. Raises CheckpointError or ModelNotFoundError.
    """

    architecture, supports_half, module = "ONNX", False, None

    def __init__(self, path: Path, gpu: int | None = None) -> None:
        runtime = import_runtime(str(path))
        self.path, self.graph, self.lock = path, read_graph(path), threading.Lock()
        self.providers = list(provider_options(gpu, self.graph.content).items())
        self.start()
        self.probe_size = tuple(fixed or PROBE_PX for fixed in self.graph.size)
        self.tolerance = HALF_TOLERANCE if self.graph.dtype == "float16" else TOLERANCE
        self.version: str = runtime.__version__
        self.scale, self.multiple = self.probe()
        self.bytes_per_pixel = BYTES_PER_PIXEL["convolutions"] * (X1_MEMORY if self.scale == 1 else 1)

    def start(self) -> None:
        """Open a session with the first provider that starts, and drop those before it.

        The runtime's own fallback would print to standard output, which may carry a video, and forget the GPU's number.
        """
        runtime = import_runtime(str(self.path))
        options = runtime.SessionOptions()
        options.log_severity_level, options.intra_op_num_threads = 4, default_threads()
        options.enable_mem_pattern = "DmlExecutionProvider" not in dict(self.providers)  # which DirectML lacks
        options.add_session_config_entry("session.intra_op.allow_spinning", "0")  # the encoder needs the cores too
        try:
            self.session = runtime.InferenceSession(self.graph.content, options, self.providers, enable_fallback=False)
        except Exception as error:  # its errors have no common base
            if len(self.providers) == 1:
                raise self.failure(error, "onnxruntime cannot load it") from error
            self.start_next()
        self.provider: str = next(iter(self.session.get_providers()), CPU)

    def start_next(self) -> None:
        self.providers = self.providers[1:]
        self.start()

    def __call__(self, image: Tensor) -> Tensor:
        sides = image.shape[-2:]
        if any(fixed and side > fixed for side, fixed in zip(sides, self.graph.size, strict=True)):
            tile = min(filter(None, self.graph.size))
            return run_tiled(self, [(image, 1)], self.scale, tile, max(1, min(OVERLAP_PX, tile // 2)))
        bottom, right = (
            (fixed or max(LEAST_PX, side + -side % self.multiple)) - side
            for side, fixed in zip(sides, self.graph.size, strict=True)
        )
        padded = F.pad(image, (0, right, 0, bottom), mode="replicate")
        result = self.run(padded)
        if result.shape != (1, 3, *(side * self.scale for side in padded.shape[-2:])):
            raise self.wrong_shape(padded, result)
        result = result[..., : sides[0] * self.scale, : sides[1] * self.scale]
        return result.clamp(0, 1) + 0 * result  # infinity becomes NaN, which is reported

    def convs(self) -> list[Conv]:
        return self.graph.convs

    def run(self, image: Tensor) -> Tensor:
        values = image.contiguous().numpy().astype(self.graph.dtype, copy=False)
        try:
            with self.lock:  # DirectML allows one call at a time
                result = self.infer(values)
            return torch.from_numpy(result).float()
        except Exception as error:
            raise self.failure(error, f"fails on an image of {image.shape[3]}x{image.shape[2]}") from error

    def infer(self, values: Any) -> Any:
        try:
            return self.session.run(None, {self.graph.input: values})[0]
        except Exception as error:
            # TensorRT builds its engine for a size only now
            if type(error).__name__ != "EPFail" or len(self.providers) == 1:
                raise
        self.start_next()
        return self.infer(values)

    def probe(self) -> tuple[int, int]:
        """Return the scale, and the number that free sizes must be a multiple of."""
        if self.provider == CPU and math.prod(self.probe_size) * LEAST_BYTES_PER_PIXEL > free_bytes("cpu"):
            height, width = self.probe_size  # which no tile can reduce; the system might end the process
            raise OutOfMemoryError(f"not enough memory for the fixed size of {self.path}, {width}x{height}")
        for multiple in MULTIPLES[-1:] if all(self.graph.size) else MULTIPLES:
            image = torch.full((1, 3, *(fixed or PROBE_PX + multiple for fixed in self.graph.size)), 0.5)
            try:
                result = self.run(image)
            except CheckpointError as error:
                failure = error
                continue
            scale = result.shape[-1] // image.shape[-1] if result.ndim == 4 else 0
            if not scale or result.shape != (1, 3, *(side * scale for side in image.shape[-2:])):
                failure = self.wrong_shape(image, result)
                continue
            if not result.isfinite().all():
                raise CheckpointError(f"{self.path}: its result is not a finite number (NaN); get the model again")
            if not 0.1 < result.mean() < 0.9:
                raise CheckpointError(
                    f"{self.path}: turns a grey of 0.5 into {result.mean():.3g}; expected RGB from 0 to 1, in and out"
                )
            return scale, multiple
        raise failure

    def wrong_shape(self, image: Tensor, result: Tensor) -> CheckpointError:
        given, made = (" x ".join(map(str, one.shape)) for one in (image, result))
        return CheckpointError(f"{self.path}: makes {made} of {given}; expected an RGB image, larger by a whole factor")

    def failure(self, error: Exception, what: str) -> Exception:
        """Return a MemoryError, after which smaller tiles are tried, or else the runtime's reason in one line."""
        if isinstance(error, MemoryError) or any(words in str(error).lower() for words in NO_MEMORY):
            return MemoryError(str(error))
        reason = re.sub(r"^\[ONNXRuntimeError\] : \d+ : \w+ : ", "", " ".join(str(error).split()))
        return CheckpointError(f"{self.path}: {what}: {reason[:300]}")
