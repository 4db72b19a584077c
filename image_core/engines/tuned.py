"""Remember what was measured to be fastest on this machine, by `osediff-video bench --tune` or before a long job.

No choice changes a result by more than one 8-bit code value: workers change no bit, engines round apart.
"""

import platform
from contextlib import suppress
from dataclasses import asdict, dataclass
from importlib import metadata
from pathlib import Path

import platformdirs

from image_core.device.processor import cores
from image_core.engines.vulkan.gpus import Gpu
from image_core.kernel.choice import find_kernel
from image_core.options.upscale import ENGINES, Engine
from image_core.storage.sealed import read_sealed, write_sealed


@dataclass(frozen=True)
class Tuned:
    """Hold what is fastest here. workers: how many images are computed at once."""

    engine: Engine
    workers: int


def tuned_file() -> Path:
    """Return where the choices of this machine lie: in the user's folder of program states."""
    return platformdirs.user_state_path("osediff", appauthor=False) / "tuned.json"


def machine() -> dict[str, str | int]:
    """Return what the measurement hangs on: on any other machine, or with other libraries, it is not used."""
    versions = {}
    for name in ("torch", "ncnn"):
        with suppress(metadata.PackageNotFoundError):
            versions[name] = metadata.version(name)
    kernel = find_kernel()
    return {"processor": processor(), "cores": cores(), "kernel": kernel.kind if kernel else "none", **versions}


def processor() -> str:
    """Return the CPU's name as the system says it."""
    with suppress(OSError):
        for line in Path("/proc/cpuinfo").read_text(encoding="utf-8", errors="replace").splitlines():
            if line.startswith("model name"):
                return line.partition(":")[2].strip()
    return platform.processor() or platform.machine()


def read_tuned() -> Tuned | None:
    """Return what was measured on this very machine; None where nothing was."""
    values = read_sealed(tuned_file())
    if values is None or values.get("machine") != machine():
        return None
    try:
        return Tuned(values["engine"], int(values["workers"])) if values["engine"] in ENGINES else None
    except KeyError, TypeError, ValueError:
        return None


def write_tuned(tuned: Tuned) -> Path:
    """Record what was measured, and return where. Raises OSError."""
    file = tuned_file()
    file.parent.mkdir(parents=True, exist_ok=True)
    write_sealed(file, {"machine": machine(), **asdict(tuned)})
    return file


def gpu_speed_file() -> Path:
    return tuned_file().with_name("gpu-speed.json")


def read_gpu_speedup(gpu: Gpu) -> float | None:
    """Return how many times as fast as this machine's CPU a GPU was; None if it was not timed."""
    values = read_sealed(gpu_speed_file())
    if values is None or values.get("gpu") != gpu.name or values.get("machine") != machine():
        return None
    return float(values["speedup"])


def write_gpu_speedup(gpu: Gpu, speedup: float) -> None:
    """Record what `read_gpu_speedup` returns. Raises OSError."""
    file = gpu_speed_file()
    file.parent.mkdir(parents=True, exist_ok=True)
    write_sealed(file, {"machine": machine(), "gpu": gpu.name, "speedup": speedup})
