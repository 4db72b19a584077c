"""Run the embedded model through OpenVINO on a CPU: the same weights and the same seams.

With bfloat16 a model alone takes less time (lite-faithful, one core with AMX, 1280 x 720: 174 ms against 228),
preparing graphs more: on 36 frames both engines took the same CPU time, so short videos gain nothing. In float32
results are within one 8-bit code value of torch's (tests/image_core/test_openvino.py).
"""

import threading

import openvino
import torch
from openvino import CompiledModel, InferRequest, Model
from torch import Tensor

from image_core.autoencoder import LiteAutoencoder, clamped
from image_core.backends.external import ExternalAutoencoder, ExternalUNet
from image_core.backends.openvino_graph import Quantize, write_graphs
from image_core.device.workers import THREADS
from image_core.generator import EmbeddedUNet, Generator
from image_core.unets.conv import ConvUNet
from image_core.unets.small import SmallUNet

PRECISIONS = {torch.float32: "f32", torch.bfloat16: "bf16"}
VERSION = openvino.__version__.split("-")[0]

CORE = openvino.Core()
"""The only one: each installs a signal stack, and if several are freed out of order, the next signal crashes."""


class Graph:
    """Run a graph from any thread, on as many threads as torch has there: one in a worker, else all.

    Compiled when it is first run, once for each number of threads.
    """

    def __init__(self, model: Model, precision: str) -> None:
        self.model, self.precision = model, precision
        self._lock, self._local = threading.Lock(), threading.local()
        self._compiled: dict[int, CompiledModel] = {}

    def __call__(self, *inputs: Tensor) -> Tensor:
        """Return the graph's result, (B, C, H, W). inputs: likewise."""
        request = self.request(torch.get_num_threads())
        arrays = [rows_last(tensor).contiguous().float().numpy() for tensor in inputs]
        result = request.infer(arrays, share_inputs=True, share_outputs=True)[0]
        return torch.from_numpy(result).permute(0, 3, 1, 2).clone()  # the next call overwrites the shared memory

    def request(self, threads: int) -> InferRequest:
        known: dict[int, InferRequest] = self._local.__dict__.setdefault("requests", {})
        if threads not in known:
            with self._lock:
                if threads not in self._compiled:
                    self._compiled[threads] = compiled(self.model, self.precision, threads)
            known[threads] = self._compiled[threads].create_infer_request()
        return known[threads]


def compiled(model: Model, precision: str, threads: int) -> CompiledModel:
    """Prepare a graph for callers that have so many threads each."""
    streams = max(1, THREADS.cores() // threads)
    options = {
        "INFERENCE_PRECISION_HINT": precision,
        "NUM_STREAMS": streams,
        "INFERENCE_NUM_THREADS": streams * threads,
        "PERFORMANCE_HINT": "THROUGHPUT",
    }
    return CORE.compile_model(model, "CPU", options)


def rows_last(tensor: Tensor) -> Tensor:
    """Return (B, C, H, W) as (B, H, W, C); texts (B, L, D) as they are."""
    return tensor.permute(0, 2, 3, 1) if tensor.dim() == 4 else tensor


def is_runnable(generator: Generator) -> bool:
    """Return whether the graphs cover this model: the embedded ones."""
    return isinstance(generator.autoencoder, LiteAutoencoder) and isinstance(generator.unet, EmbeddedUNet)


def with_openvino(generator: Generator, dtype: torch.dtype, quantize: Quantize | None = None) -> Generator:
    """Return a generator that computes the same through OpenVINO; its weights are taken in float32.

    A light UNet stays torch's: it takes less time than any graph would save. quantize: see `GraphWriter`.
    """
    autoencoder, unet, timestep = generator.autoencoder, generator.unet, generator.timestep
    assert isinstance(autoencoder, LiteAutoencoder) and isinstance(unet, EmbeddedUNet)
    own = unet if isinstance(unet, SmallUNet | ConvUNet) else None
    models = write_graphs(autoencoder, own, timestep, quantize)
    graphs = {name: Graph(model, PRECISIONS[dtype]) for name, model in models.items()}
    inner = ExternalAutoencoder(graphs["encode"], lambda *inputs: clamped(graphs["decode"](*inputs)))
    noise = ExternalUNet(graphs["denoise"], own.config, timestep) if own else unet
    return Generator(inner, noise, generator.alpha_bar, timestep)
