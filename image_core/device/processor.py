"""Report the CPU's instruction sets and cores."""

import os
from pathlib import Path

from image_core.device.cgroups import read_cpu_quota

VECTORS = {"fma": "FMA3", "avx2": "AVX2", "avx512": "AVX512F", "amx": "AVX512F"}
"""Prefixes of Linux's flags, and the NumPy feature that each needs."""

LINUX_NAMES = {"FMA3": "fma", "AVX512VNNI": "avx512_vnni", "AVX512BF16": "avx512_bf16"}
"""NumPy's features that Linux spells differently, case aside."""


def processor_features() -> set[str]:
    """Return the CPU's features by their names on Linux, such as avx2, fma and avx512f."""
    try:
        from numpy._core._multiarray_umath import __cpu_features__ as cpuid  # type: ignore[import-not-found]
    except ImportError:
        cpuid = {}
    try:
        lines = Path("/proc/cpuinfo").read_text(encoding="utf-8", errors="replace").splitlines()
    except OSError:  # not Linux
        return {LINUX_NAMES.get(name, name.lower()) for name, present in cpuid.items() if present}
    flags = next((line.partition(":")[2].split() for line in lines if line.startswith("flags")), [])
    denied = tuple(flag for flag, name in VECTORS.items() if not cpuid.get(name, True))  # an emulator lists its host's
    return {flag for flag in flags if not flag.startswith(denied)}


def cores() -> int:
    """Return how many cores this process may use."""
    present = len(os.sched_getaffinity(0)) if hasattr(os, "sched_getaffinity") else os.cpu_count() or 1
    return min(present, read_cpu_quota() or present)


def default_threads() -> int:
    """Return how many threads share a frame: one for each core, unless OMP_NUM_THREADS says fewer, as for torch."""
    wanted = os.environ.get("OMP_NUM_THREADS", "")
    return min(cores(), int(wanted) or cores()) if wanted.isdecimal() else cores()
