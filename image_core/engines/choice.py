"""Choose the backend that runs a model when the device is the CPU."""

from image_core.device.installation import complaint
from image_core.engines.tuned import read_gpu_speedup, read_tuned
from image_core.engines.vulkan.gpus import DISCRETE, find_driver_failure, find_gpu, free_vram
from image_core.errors import ModelNotFoundError
from image_core.kernel.choice import find_kernel
from image_core.options.upscale import ENGINES, Engine, Precision

LEAST_VRAM_BYTES = 256 << 20
"""With less, the tiles would be mostly margins."""


def preferred_engine(engine: Engine, device: str, covered: bool, allow_gpu: bool = True) -> Engine:
    """Return what "auto" stands for whatever the precision is; "auto" where that decides.

    It is what was measured to be fastest here (`bench --tune`), else a GPU that torch does not know. An integrated
    GPU may be slower than the CPU, so only a measurement chooses it. allow_gpu: False where the user says that the CPU
    is to compute.
    """
    if engine != "auto" or not covered or device != "cpu":
        return engine
    if (tuned := read_tuned()) is not None and (allow_gpu or tuned.engine != "vulkan"):
        return tuned.engine
    if not allow_gpu:
        return "auto"
    gpu = find_gpu()
    if gpu is None:
        return "vulkan" if find_driver_failure() else "auto"  # so that `find_gpu_problem` is reported
    return "vulkan" if gpu.kind == DISCRETE or (read_gpu_speedup(gpu) or 0) > 1 else "auto"


def find_gpu_problem() -> str | None:
    """Return why Vulkan cannot compute now; None if it can."""
    if failure := find_driver_failure():
        return f"{failure}, see osediff-video doctor"
    gpu = find_gpu()
    if gpu is None:
        return complaint("vulkan") or "no Vulkan driver finds a GPU"
    if (free := free_vram(gpu)) < LEAST_VRAM_BYTES:
        return f"{gpu.name} has only {free >> 20} MB of free memory"
    return None


def choose_engine(
    engine: Engine,
    preferred: Engine,
    device: str,
    precision: Precision,
    covered: bool,
    in_parts: bool = False,
) -> Engine:
    """Choose what multiplies; "auto" is `preferred`, which `preferred_engine` said of it, else the kernel.

    covered: it is a model of the embedded kind. in_parts: it is of any other kind, of which the kernel may compute
    layer by layer. "auto" is torch where nothing else can be used. Raises ModelNotFoundError for an unusable engine.
    """
    if engine not in ENGINES:
        raise ValueError(f"engine must be one of {', '.join(ENGINES)}, got {engine!r}")
    wanted: Engine = "kernel" if preferred == "auto" else preferred
    covered = covered or (in_parts and wanted == "kernel")
    obstacle = engine_obstacle(wanted, device, precision, covered)
    if obstacle and engine != "auto":
        raise ModelNotFoundError(f"engine {engine!r} cannot be used here: {obstacle}")
    return "torch" if obstacle else wanted


def engine_obstacle(engine: Engine, device: str, precision: Precision, covered: bool) -> str | None:
    """Return why an engine cannot be used, and what helps; None where it can."""
    if engine == "torch":
        return None
    if engine == "onnxruntime":
        return "it runs only ONNX files"
    if not covered:
        return "it runs only the bundled architectures, Compact and SPAN"
    if device != "cpu":
        place = "on GPUs that torch does not support" if engine == "vulkan" else "on a CPU"
        return f"it runs {place}, not on {device}; add --device cpu"
    if engine == "vulkan":
        return (
            None if precision in ("auto", "fp16", "fp32") else "it computes in fp32 or fp16; leave --precision at auto"
        )
    if precision != "fp32":
        return "it computes in fp32; leave --precision at auto"
    return None if find_kernel() else "no library was built for this CPU; use --engine torch"
