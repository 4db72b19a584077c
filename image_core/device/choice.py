"""Choose a device and a precision by name; torch, which takes a second to start, is asked only where a GPU may be."""

import ctypes
import importlib.util
import re
import sys
from collections.abc import Callable, Mapping
from pathlib import Path

from image_core.device.installation import is_small, record, require_torch
from image_core.device.processor import processor_features
from image_core.errors import ModelNotFoundError
from image_core.options.upscale import PRECISIONS, Precision

DTYPE_NAMES: Mapping[str, str] = {"fp32": "float32", "fp16": "float16", "bf16": "bfloat16", "mixed": "float32"}
"""torch's names of the precisions."""

AUTOENCODER_NAMES: Mapping[str, str] = {**DTYPE_NAMES, "mixed": "bfloat16"}
"""As DTYPE_NAMES, of the autoencoder: most of the work, and the one step does not multiply its decoder's errors."""

UNRELIABLE_HALF = re.compile(r"\b(GTX 16\d0|T(400|5[05]0|600|1[02]00|2000)|MX ?[45]50|CMP 30HX)\b")
"""Turing GPUs without tensor cores, on which fp16 convolutions have returned NaN (pytorch/pytorch#58123)."""

AMD_WITH_BF16 = re.compile(r"gfx(908|90a|9[45]\d|1[1-9]\d\d)")
"""CDNA, and RDNA from its third generation on."""

LEAST_MULTIPROCESSORS = 24
"""From an RTX 4060 on, `lite` should compute every frame as fast as x264 takes it. An estimate from its arithmetic."""

LEAST_FORGIVING = 0.25
"""The share of signal from which bf16 is good enough: see `choose_precision`."""


def choose_device_name(name: str, report: Callable[[str], None] = lambda _: None) -> str:
    """Choose a device by name; "auto" is the first GPU, else the CPU.

    report: told why a GPU that is here is not taken. Raises ModelNotFoundError for a device that cannot be used.
    """
    if name == "cpu" or (name == "auto" and not may_have_gpu()):
        return "cpu"
    require_torch(f"--device {name}", "leave it out")
    import torch

    wanted = name
    if name == "auto":
        name = find_best_device()
    elif re.fullmatch(r"gpu(:\d+)?", name):
        name = name.replace("gpu", "mps" if torch.backends.mps.is_available() else "cuda")
    if not re.fullmatch(r"(cpu|cuda|mps|xpu|meta|privateuseone)(:\d+)?", name):
        raise ModelNotFoundError(f"device {name!r} is not known; expected auto, cpu, cuda, cuda:1, mps or xpu")
    try:
        return str(torch.ones(1, device=name).device)  # computed there: a GPU may be seen that this torch cannot use
    except (RuntimeError, AssertionError) as error:
        problem = f"device {name!r} cannot be used here: {obstacle_of(error)}"
        if wanted != "auto":
            raise ModelNotFoundError(problem) from error
    report(f"{problem}; using the CPU")
    return "cpu"


def find_best_device() -> str:
    """Return torch's name of the first GPU, or "cpu". An integrated Intel GPU is left to Vulkan, where it is timed."""
    import torch

    if torch.cuda.is_available():
        return "cuda"
    if torch.backends.mps.is_available():
        return "mps"
    for number in range(torch.xpu.device_count()):
        if not torch.xpu.get_device_properties(number).is_integrated_gpu:
            return f"xpu:{number}"
    return "cpu"


def obstacle_of(error: BaseException) -> str:
    """Return why a device does not compute, in a line."""
    words = str(error).splitlines()[0]
    if "no kernel image" in words:
        return "this build of torch is not made for a GPU of its age; use --engine vulkan (docs/install.md)"
    return words


def may_have_gpu() -> bool:
    """Return whether torch could find a GPU: on macOS, in WSL, with a driver for CUDA or ROCm, or ROCm's packages."""
    if is_small():
        return False
    if "xpu" in (record("torch")["Version"] or ""):  # the build for Intel GPUs
        return True
    return sys.platform == "darwin" or bool(
        graphics_drivers() or Path("/dev/dxg").exists() or importlib.util.find_spec("rocm_sdk")
    )


def graphics_drivers() -> list[str]:
    """Return what the drivers of this machine's GPUs compute with: "CUDA", "ROCm"; of AMD's only on Linux."""
    drivers = []
    try:
        ctypes.CDLL("nvcuda.dll" if sys.platform == "win32" else "libcuda.so.1")
    except OSError:
        pass
    else:
        drivers.append("CUDA")
    return drivers + (["ROCm"] if Path("/dev/kfd").exists() else [])


def choose_precision(precision: Precision, device: str, alpha_bar: float, is_large: bool = False) -> Precision:
    """Choose the type of numbers; "auto" is fp16 on a GPU quick at it, and on a CPU fp32 or, if good enough, bf16.

    The one step divides rounding errors by sqrt(alpha_bar): 14.65 times at t = 999, where bf16 shows. At 1.27 times the
    embedded model's images differ from fp32 by one 8-bit code value at most and take half the time.
    is_large: the weights take gigabytes, which an Apple GPU shares with all other programs; they are fp16 there too.
    """
    if precision not in PRECISIONS:
        raise ValueError(f"precision must be one of {', '.join(PRECISIONS)}, got {precision!r}")
    if precision != "auto":
        return precision
    if device.startswith("cuda"):
        return "fp16" if has_quick_half(device) else "fp32"
    if device.startswith("mps") and is_large:
        return "fp16"
    forgiving = device == "cpu" and alpha_bar > LEAST_FORGIVING
    return "bf16" if forgiving and "avx512_bf16" in processor_features() else "fp32"


def has_native_bf16(device: str) -> bool:
    """Return whether a GPU multiplies in bf16 itself. An Apple GPU does not tell."""
    if not device.startswith(("cuda", "xpu")):
        return False
    import torch

    if device.startswith("xpu"):
        return bool(torch.xpu.get_device_properties(device).has_subgroup_matrix_multiply_accumulate)
    if torch.version.hip:
        return bool(AMD_WITH_BF16.match(torch.cuda.get_device_properties(device).gcnArchName))
    return torch.cuda.get_device_capability(device) >= (8, 0)


def is_large_gpu(device: str) -> bool:
    """Return whether a CUDA or ROCm GPU is so fast that skipping frames would not speed up a job of `lite`."""
    import torch

    multiprocessors: int = torch.cuda.get_device_properties(device).multi_processor_count
    return multiprocessors >= LEAST_MULTIPROCESSORS and has_quick_half(device)


def has_quick_half(device: str) -> bool:
    """Return whether fp16 is reliable on a GPU, and quicker than fp32: of NVIDIA's, those with tensor cores."""
    import torch

    if torch.version.cuda is None:
        return True
    capability = torch.cuda.get_device_capability(device)
    return capability >= (7, 0) and not UNRELIABLE_HALF.search(torch.cuda.get_device_name(device))
