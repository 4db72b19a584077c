"""Let an engine compute a model: each takes the same networks, and gives a generator that makes the same images."""

from collections.abc import Callable

from image_core.backends.kernel.choice import NO_KERNEL
from image_core.generator import EmbeddedUNet, Generator
from image_core.options import Engine


def run_by(engine: Engine, generator: Generator, report: Callable[[str], None]) -> tuple[Generator, str]:
    """Return the generator as an engine runs it, and the version of the kernel. The given one is used up."""
    if engine in ("torch", "kernel") and not isinstance(generator.unet, EmbeddedUNet):
        from image_core.models.fold import fold

        fold(generator)
    if engine == "torch":
        return generator, NO_KERNEL
    if engine == "kernel":
        from image_core.backends.kernel.engine import with_kernel

        return with_kernel(generator, report)
    from image_core.backends.vulkan.engine import with_vulkan

    return with_vulkan(generator, report)
