"""Say in one line what will compute, or the command that enables a GPU."""

import sys
from collections.abc import Sequence

from image_core.device.choice import graphics_drivers
from image_core.device.installation import complaint, is_small, pip_install
from image_core.engines.choice import find_gpu_problem
from image_core.engines.tuned import gpu_speed_file, read_gpu_speedup, read_tuned, tuned_file
from image_core.engines.vulkan.gpus import SOFTWARE, find_driver_failure, find_gpu
from image_core.upscalers.choice import choose_model

TORCH_INDEX = "https://download.pytorch.org/whl"
TORCH_BUILDS = {"CUDA": "cu132", "ROCm": "rocm10.1"}
TORCH = "torch>=2.16"  # without the bound, an outdated index silently gives an older release


def describe_hardware() -> str:
    """Return what runs the default model, and for the CPU why. Raises OseDiffError."""
    choice = choose_model("auto")
    if choice.device != "cpu":
        return f"the GPU {choice.device}, through torch"
    if choice.engine == "vulkan" and (gpu := find_gpu()):
        advice = advise_torch()
        return f"the GPU {gpu.name}, through Vulkan" + (f"; for sd21 and training, {advice}" if advice else "")
    return f"the CPU; {advise_torch() or explain_vulkan()}"


def explain_vulkan() -> str:
    """Return why Vulkan is not chosen."""
    if failure := find_driver_failure():
        return failure
    gpu = find_gpu()
    if gpu is None and (missing := complaint("vulkan")):
        return f"any GPU can be used through Vulkan, but {missing}"
    if gpu is None or gpu.kind == SOFTWARE:
        return "no Vulkan driver finds a GPU; if you have one, install its driver"
    if problem := find_gpu_problem():
        return problem
    if read_tuned():
        return f"bench --tune chose it over {gpu.name}; delete {tuned_file()} to undo that"
    if read_gpu_speedup(gpu) is None:
        return f"{gpu.name} will be timed against it before the first long job"
    return f"it was faster than {gpu.name}; delete {gpu_speed_file()} to time them again"


def advise_torch() -> str | None:
    """Return what to do where a driver for CUDA or ROCm is here that torch does not use."""
    drivers = graphics_drivers()
    if is_small() or not drivers:
        return None
    import torch

    if torch.cuda.is_available():
        return None
    builds = {"ROCm": torch.version.hip, "CUDA": torch.version.cuda}
    return card_advice(drivers, next((name for name in builds if builds[name]), None), sys.platform)


def card_advice(drivers: Sequence[str], build: str | None, system: str) -> str:
    """Return why a card is not used, and what to do.

    drivers: what they compute with, "CUDA" or "ROCm". build: what this torch is made for; None is CPUs alone.
    """
    wanted = drivers[0]
    maker = {"CUDA": "NVIDIA", "ROCm": "AMD"}[wanted]
    if build is not None and build in drivers:
        variable = {"CUDA": "CUDA_VISIBLE_DEVICES", "ROCm": "HIP_VISIBLE_DEVICES"}[build]
        return (
            f"torch is built for {build} but cannot use the GPU: is the driver older than this torch, the GPU hidden "
            f"by {variable}, or the container without access to it?"
        )
    usual = ", as pip installs it on Windows" if build is None and system == "win32" else ""
    made = f"for {build}" if build else "for CPUs alone"
    return (
        f"a driver of {maker} is here, but this torch is built {made}{usual}; install torch for {wanted} "
        f"(docs/install.md lists the GPUs and drivers that it supports): {replace_torch(wanted)}"
    )


def replace_torch(build: str) -> str:
    """Return the command for this environment. Unless forced, pip and uv keep the installed build."""
    index = f"{TORCH_INDEX}/{TORCH_BUILDS[build]}"
    return pip_install("--force-reinstall", TORCH, "torchvision", f"--index-url={index}")
