"""Let an engine compute a model: each takes the same networks, and gives a generator that makes the same images."""

from collections.abc import Callable

import torch

from image_core.backends.int8_ranges import read_ranges
from image_core.backends.kernel.choice import NO_KERNEL
from image_core.bundle import Bundle
from image_core.errors import ModelNotFoundError
from image_core.generator import EmbeddedUNet, Generator
from image_core.options import Engine


def run_by(
    engine: Engine, generator: Generator, bundle: Bundle, dtype: torch.dtype, report: Callable[[str], None]
) -> tuple[Generator, str, str]:
    """Return the generator as an engine runs it, the version of the kernel, and what the engine adds to the identity.

    The given one is used up. Raises ModelNotFoundError for a model that the engine does not cover.
    """
    if engine in ("torch", "kernel") and not isinstance(generator.unet, EmbeddedUNet):
        from image_core.models.fold import fold

        fold(generator)
    if engine == "torch":
        return generator, NO_KERNEL, ""
    if engine == "kernel":
        from image_core.backends.kernel.engine import with_kernel

        return *with_kernel(generator, report), ""
    if engine == "vulkan":
        from image_core.backends.vulkan.engine import with_vulkan

        return *with_vulkan(generator, report), ""
    from image_core.backends.openvino_engine import VERSION, is_runnable, with_openvino

    if not is_runnable(generator):
        raise ModelNotFoundError(
            f"engine {engine!r} cannot be used here: {bundle.path} is of another shape than its graphs; use torch"
        )
    quantize = None
    if engine == "openvino-int8":
        from image_core.backends.openvino_graph import quantizer

        quantize = quantizer(read_ranges(bundle.path, generator))
    return with_openvino(generator, dtype, quantize), NO_KERNEL, f" {engine} {VERSION}"
