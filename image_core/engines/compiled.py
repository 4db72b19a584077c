"""Run networks as `torch.compile` makes them for one size of images, and as they are where that does not work.

What was compiled once lies in a folder of the user's caches, where later runs find it.
"""

import logging
import os
from collections.abc import Callable
from contextlib import nullcontext
from dataclasses import dataclass
from typing import cast

import platformdirs
import torch
from torch import Tensor, nn

from image_core.device.graphs import CAPTURE_LOCK, Graphs
from image_core.device.memory import is_out_of_memory
from image_core.generator import Generator, dtype_of
from image_core.networks.architecture import first_line


@dataclass
class Compilation:
    """Say for all parts of a model whether they are compiled. report: told once that it does not work here."""

    report: Callable[[str], None] = lambda _: None
    is_wanted: bool = True
    works: bool = True

    def fail(self, error: Exception) -> None:
        if self.works:
            self.works = False
            self.report(f"note: the model cannot be compiled here and runs as it is ({first_line(error)})")


def compile_networks(generator: Generator, compilation: Compilation, replays_unet: bool = False) -> Generator:
    """Let encoder, UNet and decoder compile when they are first called. Returns the same generator.

    replays_unet: compiled or not, it runs as a CUDA graph.
    """
    autoencoder = generator.autoencoder
    assert isinstance(autoencoder, nn.Module)
    for name in ("encode", "decode"):
        setattr(autoencoder, name, CompiledPart(getattr(autoencoder, name), autoencoder, compilation))
    predict = CompiledPart(generator.predict_noise, generator.unet, compilation, replays_unet)
    generator.predict_noise = predict  # type: ignore[assignment, method-assign]
    return generator


class CompiledPart:
    """Call one function of a network, compiled for the shapes of its inputs.

    It is compiled for one image, so that neither the time to compile nor any bit depends on the batch.
    function: of tensors (B or 1, ...), to one tensor (B, ...). module: whose weights it reads.
    """

    def __init__(
        self, function: Callable[..., Tensor], module: nn.Module, compilation: Compilation, replays: bool = False
    ) -> None:
        self.function = function
        self.module = module
        self.compilation = compilation
        self.dtype = dtype_of(module)
        self.replays = replays
        self.plain = self.replay(function)
        self.compiled: Callable[..., Tensor] | None = None

    def __call__(self, *inputs: Tensor) -> Tensor:
        # weights that are in float32 for one image, where half precision ran over, are not worth another compilation
        if dtype_of(self.module) != self.dtype:
            return self.function(*inputs)
        if self.compilation.is_wanted and self.compilation.works:
            try:
                self.compiled = self.compiled or self.replay(compile_function(self.function))
                singles = (one.expand(len(inputs[0]), *one.shape[1:]).split(1) for one in inputs)
                with CAPTURE_LOCK if inputs[0].is_cuda else nullcontext():  # compiling times kernels
                    return torch.cat(list(map(self.compiled, *singles)))
            except Exception as error:  # of a compiler, in any of its ways; an error of the model itself comes again
                if is_out_of_memory(error):
                    raise
                self.compilation.fail(error)
        return self.plain(*inputs)

    def replay(self, function: Callable[..., Tensor]) -> Callable[..., Tensor]:
        """Return the function as a CUDA graph, which lasts as long as the model."""
        if not self.replays:
            return function
        weights = list(self.module.parameters())
        graphs = Graphs(weights[0].device)

        def call(*inputs: Tensor) -> Tensor:
            if not torch.is_inference_mode_enabled():
                return function(*inputs)
            addresses = tuple(weight.data_ptr() for weight in weights)  # a graph is captured again when they move
            return cast(Tensor, graphs.call(None, lambda _, *tensors: function(*tensors), (hash(addresses), *inputs)))

        return call


def compile_function(function: Callable[..., Tensor]) -> Callable[..., Tensor]:
    folder = platformdirs.user_cache_path("osediff", appauthor=False) / "compiled"
    os.environ.setdefault("TORCHINDUCTOR_CACHE_DIR", str(folder))
    logging.getLogger("torch.utils.cpp_extension").setLevel(logging.ERROR)  # warns of a missing CUDA on every CPU
    # otherwise a timing chooses the order of each sum, and a resumed job could round otherwise
    return torch.compile(function, dynamic=False, options={"deterministic": True})
