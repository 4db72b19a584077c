"""Build the libraries for all systems from the C files here: python -m image_core.kernel.build.

Needs the package ziglang, of the extra `kernel`: a compiler for every system in one. The same version makes the same
bytes. Who installs osediff-video gets them ready.
"""

import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

from image_core.kernel.choice import BUILT

HERE = Path(__file__).parent
SOURCES = sorted(path.name for path in HERE.glob("*.c") if path.name != "windows.c")
SYSTEMS: Mapping[str, tuple[str, str, tuple[str, ...]]] = {
    "linux-x86_64": ("x86_64-linux-gnu", "so", ("-fPIC",)),
    "linux-aarch64": ("aarch64-linux-gnu", "so", ("-fPIC",)),
    "darwin-x86_64": ("x86_64-macos.14.0", "dylib", ("-fPIC", "-Wl,-install_name,kernel")),
    "darwin-arm64": ("aarch64-macos.14.0", "dylib", ("-fPIC", "-Wl,-install_name,kernel")),
    "windows-amd64": ("x86_64-windows-gnu", "dll", ("windows.c", "-lcompiler_rt")),
    "windows-arm64": ("aarch64-windows-gnu", "dll", ("windows.c", "-lcompiler_rt")),
}
"""What Python calls `platform.system()` and `platform.machine()`, the compiler's name of it, the ending of a library,
and what else is needed there. macOS 14 is the oldest that torch runs on."""

AVX512 = "-mcpu=x86_64+avx2+fma+avx512f+avx512bw+avx512dq+avx512vl"
KINDS: Mapping[str, Mapping[str, tuple[str, ...]]] = {
    "x86_64": {
        "avx512vnni": (f"{AVX512}+avx512vnni", "-DLANES=16", "-DROWS=8"),
        "avx512": (AVX512, "-DLANES=16", "-DROWS=8"),
        "avx2": ("-mcpu=x86_64+avx2+fma", "-DLANES=8", "-DROWS=6"),
        "plain": ("-mcpu=x86_64", "-DLANES=4", "-DROWS=6"),
    },
    "aarch64": {"neon": ("-DLANES=8", "-DROWS=6")},
}
"""For what a CPU can do: lanes of a vector, and as many rows as its registers hold, with their addresses."""

FLAGS = ("-std=c23", "-O3", "-ffp-contract=off", "-fno-math-errno", "-mprefer-vector-width=512")
WARNINGS = ("-Wall", "-Wextra", "-Werror", "-Wno-unused-command-line-argument")
ALONE = ("-shared", "-nostdlib", "-fno-builtin", "-g0", "-s")
"""No C library is needed, so that one file serves every Linux."""


def build(folder: Path, systems: tuple[str, ...] = tuple(SYSTEMS)) -> list[Path]:
    """Build the libraries of some systems into a folder. Raises subprocess.CalledProcessError."""
    folder.mkdir(exist_ok=True)
    made = []
    for system in systems:
        target, ending, more = SYSTEMS[system]
        for kind, options in KINDS[target.partition("-")[0]].items():
            made.append(folder / f"{system}-{kind}.{ending}")
            compiler = [sys.executable, "-m", "ziglang", "cc", "-target", target, *options, *FLAGS, *WARNINGS, *ALONE]
            subprocess.run([*compiler, *SOURCES, *more, "-o", str(made[-1].absolute())], cwd=HERE, check=True)
    for beside in (*folder.glob("*.pdb"), *folder.glob("*.lib")):  # for those who would link against them
        beside.unlink()
    return made


if __name__ == "__main__":
    for path in build(BUILT):
        print(f"{path.name}: {path.stat().st_size:,} bytes")
