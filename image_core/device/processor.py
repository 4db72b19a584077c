"""Say what the processor can do."""

import os
import re
from pathlib import Path

VECTORS = {"fma": "FMA3", "avx2": "AVX2", "avx512": "AVX512F", "amx": "AVX512F"}
"""How Linux's flags begin, and what NumPy, which asks the processor, calls what they need."""


def processor_features() -> set[str]:
    """Return what the processor can do, by the names that Linux has for it, such as avx2, fma and avx512f."""
    try:
        lines = Path("/proc/cpuinfo").read_text(encoding="utf-8", errors="replace").splitlines()
    except OSError:  # no Linux
        import torch

        able = {name for name, has in torch.cpu.get_capabilities().items() if has is True}
        return {re.sub(r"^avx512_(f|bw|cd|dq|vl)$", r"avx512\1", name).replace("fma3", "fma") for name in able}
    flags = next((line.partition(":")[2].split() for line in lines if line.startswith("flags")), [])
    denied = denied_vectors()
    return {flag for flag in flags if not flag.startswith(denied)}


def denied_vectors() -> tuple[str, ...]:
    """Return how the flags begin that the processor itself denies: an emulator shows those of its host."""
    try:
        from numpy._core._multiarray_umath import __cpu_features__ as able  # type: ignore[import-not-found]
    except ImportError:
        return ()
    return tuple(flag for flag, name in VECTORS.items() if not able.get(name, True))


def cores() -> int:
    """Return how many cores this process may use."""
    return len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1


def default_threads() -> int:
    """Return how many threads share a frame: one for each core, unless OMP_NUM_THREADS says fewer, as for torch."""
    wanted = os.environ.get("OMP_NUM_THREADS", "")
    return min(cores(), int(wanted) or cores()) if wanted.isdecimal() else cores()
