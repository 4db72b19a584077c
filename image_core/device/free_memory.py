"""Measure the memory that may still be taken: of a GPU, of the machine, and of what a container or the shell allows."""

from pathlib import Path
from typing import TYPE_CHECKING

import psutil

from image_core.device.cgroups import list_groups, read_lines

if TYPE_CHECKING:
    import torch

UNLIMITED = 1 << 60
"""Control groups write absurd numbers where nothing is limited."""

NEAR = 64 << 20
"""Bytes: more than a frame or the stack of a thread."""


def free_bytes(device: "torch.device | str") -> int:
    """Return how many bytes new tensors on `device` may take."""
    if str(device).startswith("cpu"):
        return free_ram()
    import torch

    device = torch.device(device)
    if device.type in ("cuda", "xpu"):
        backend = getattr(torch, device.type)
        try:
            free, _ = backend.mem_get_info(device)
        except RuntimeError:  # some Intel GPUs and drivers do not report it (pytorch/pytorch#162909)
            return free_ram()
        # what torch keeps for later counts as taken there, but it is ours to use
        cached = backend.memory_reserved(device) - backend.memory_allocated(device)
        if device.type == "cuda":
            from image_core.device.graphs import count_idle_bytes

            cached -= count_idle_bytes(device)
        return int(free + cached)
    free = free_ram()
    if device.type == "mps":
        return min(free, torch.mps.recommended_max_memory() - torch.mps.current_allocated_memory())
    return free


def free_ram(root: Path = Path("/")) -> int:
    """Return how much main memory this process may still take: the least of all limits. root: of the file system."""
    limits = [psutil.virtual_memory().available, *group_limits(root)]
    address_space = address_space_left()
    return max(0, min(limits if address_space is None else [*limits, address_space]))


def group_limits(root: Path = Path("/")) -> list[int]:
    """Return what each control group around this process leaves, in either version; nothing where there is none."""
    versions = (
        ("memory.max", "memory.current", "inactive_file"),
        ("memory.limit_in_bytes", "memory.usage_in_bytes", "total_inactive_file"),
    )
    return [left for group in list_groups("memory", root) for files in versions for left in _left(group, *files)]


def _left(group: Path, limit: str, usage: str, cached: str) -> list[int]:
    limits, used = read_lines(group / limit), read_lines(group / usage)
    if not limits or not used or not limits[0].isdigit() or not used[0].isdigit() or int(limits[0]) >= UNLIMITED:
        return []
    # cached files are given up when memory is needed
    facts = dict(line.split(" ", 1) for line in read_lines(group / "memory.stat") if " " in line)
    spare = facts.get(cached, "0")
    return [int(limits[0]) - int(used[0]) + (int(spare) if spare.isdigit() else 0)]


def address_space_left() -> int | None:
    """Return what `ulimit -v` leaves; None where it limits nothing."""
    try:
        import resource
    except ImportError:  # not on Windows
        return None
    limit, _ = resource.getrlimit(resource.RLIMIT_AS)
    if limit == resource.RLIM_INFINITY:
        return None
    return limit - psutil.Process().memory_info().vms


def reached_address_limit() -> bool:
    """Return whether this process has ever come near the limit of `ulimit -v`; known on Linux only."""
    sizes = dict(line.split()[:2] for line in read_lines(Path("/proc/self/status")) if line.startswith("Vm"))
    left = address_space_left()
    return bool(sizes) and left is not None and left - 1024 * (int(sizes["VmPeak:"]) - int(sizes["VmSize:"])) < NEAR
