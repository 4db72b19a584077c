"""Report the most memory that this process has used so far."""

import sys

import psutil


def peak_ram() -> int:
    """Return the peak resident memory in bytes."""
    if sys.platform == "win32":
        return psutil.Process().memory_info().peak_wset
    import resource  # not on Windows

    unit = 1 if sys.platform == "darwin" else 1024
    return resource.getrusage(resource.RUSAGE_SELF).ru_maxrss * unit


def peak_vram(device: str) -> int | None:
    """Return the peak of torch's tensors on a GPU in bytes; None for the CPU.

    MPS records no peak, but its allocator keeps what it has taken.
    """
    kind = device.partition(":")[0]
    if kind == "cpu":
        return None
    import torch

    if kind == "mps":
        return torch.mps.driver_allocated_memory()
    return int(getattr(torch, kind).max_memory_allocated(device))
