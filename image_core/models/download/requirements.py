"""Compare what a published model needs with what this machine has."""

import shutil
from dataclasses import dataclass

from image_core.device.choice import choose_device_name, may_have_gpu
from image_core.device.free_memory import free_ram
from image_core.models import catalogue
from image_core.models.download.pull import existing_folder
from image_core.models.published import Known


@dataclass(frozen=True)
class Requirement:
    """Hold how much of a resource a model needs, and how much this machine has.

    resource: "vram", "ram" or "disk".
    needed_bytes: the least GPU memory that it is planned for, its peak RAM, or the room that installing it takes.
    found_bytes: the GPU's memory, or the free RAM or disk space. 0 without a GPU; None if the GPU was not looked for.
    """

    resource: str
    needed_bytes: int
    found_bytes: int | None


def list_requirements(known: Known, vram_bytes: int | None) -> tuple[Requirement, ...]:
    """Return what running a model takes. vram_bytes: from `measure_vram`."""
    vram = Requirement("vram", round(known.vram_gb * 1e9), vram_bytes)
    ram = Requirement("ram", round(known.ram_gb * 1e9), free_ram())
    return vram, ram


def require_disk(needed_bytes: int) -> Requirement:
    free = shutil.disk_usage(existing_folder(catalogue.models_folder())).free
    return Requirement("disk", needed_bytes, free)


def measure_vram(may_import_torch: bool) -> int | None:
    """Return the memory of the GPU that a large model would run on: 0 without one, None if only torch can tell."""
    if not may_have_gpu():
        return 0
    if not may_import_torch:
        return None
    device = choose_device_name("auto")
    kind = device.partition(":")[0]
    if kind == "cpu":
        return 0
    import torch

    if kind == "mps":
        return torch.mps.recommended_max_memory()
    return int(getattr(torch, kind).get_device_properties(device).total_memory)
