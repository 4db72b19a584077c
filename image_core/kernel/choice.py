"""Choose the library that was built for this system and CPU."""

import platform
import sysconfig
from collections.abc import Mapping
from functools import cache
from pathlib import Path
from typing import NamedTuple

from image_core.device.processor import processor_features

NO_KERNEL = "none"
"""The kernel version of a model that runs without it."""

BUILT = Path(__file__).parent / "built"
NEEDED: Mapping[str, set[str]] = {
    "avx512vnni": {"avx2", "fma", "avx512f", "avx512bw", "avx512dq", "avx512vl", "avx512_vnni"},
    "avx512": {"avx2", "fma", "avx512f", "avx512bw", "avx512dq", "avx512vl"},
    "avx2": {"avx2", "fma"},
    "neon": set(),
    "plain": set(),
}
"""What a CPU must be able to do for each kind of library, the best first."""


class Kernel(NamedTuple):
    """Name a library. kind: see NEEDED; all but "plain" give the same bits."""

    path: Path
    kind: str


@cache
def find_kernel() -> Kernel | None:
    """Return the best library for this machine; None where none was built for it."""
    system, machine, features = platform.system().lower(), platform.machine().lower(), processor_features()
    if system == "windows":  # there `machine` names the CPU, also for an x64 Python that is emulated on ARM
        machine = sysconfig.get_platform().removeprefix("win-")
    kinds = [kind for kind, needed in NEEDED.items() if needed <= features]
    return next((Kernel(path, kind) for kind in kinds for path in BUILT.glob(f"{system}-{machine}-{kind}.*")), None)


def has_int16() -> bool:
    """Return whether this CPU's library convolves faster in 16-bit integers."""
    return (kernel := find_kernel()) is not None and kernel.kind.startswith("avx")
