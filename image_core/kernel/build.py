"""Build the libraries for all systems from the C files here: python -m image_core.kernel.build.

Needs the package ziglang, of the extra `kernel`: a compiler for every system in one. The same version makes the same
bytes. Who installs osediff-video gets them ready.
"""

import hashlib
import json
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path

from image_core.kernel.choice import BUILT

HERE = Path(__file__).parent
RECORD = HERE / "built.json"
"""The hash of each committed library, and of the source that it was built from."""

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


def list_arguments(systems: tuple[str, ...] = tuple(SYSTEMS)) -> dict[str, list[str]]:
    """Return the compiler's arguments for each library of these systems, by its file name."""
    arguments = {}
    for system in systems:
        target, ending, more = SYSTEMS[system]
        for kind, options in KINDS[target.partition("-")[0]].items():
            flags = ["-target", target, *options, *FLAGS, *WARNINGS, *ALONE]
            arguments[f"{system}-{kind}.{ending}"] = [*flags, *SOURCES, *more]
    return arguments


def build(folder: Path, systems: tuple[str, ...] = tuple(SYSTEMS)) -> list[Path]:
    """Build the libraries of some systems into a folder. Raises subprocess.CalledProcessError."""
    folder.mkdir(exist_ok=True)
    made = []
    for name, arguments in list_arguments(systems).items():
        made.append(folder / name)
        command = [sys.executable, "-m", "ziglang", "cc", *arguments, "-o", str(made[-1].absolute())]
        subprocess.run(command, cwd=HERE, check=True)
    for beside in (*folder.glob("*.pdb"), *folder.glob("*.lib")):  # for those who would link against them
        beside.unlink()
    return made


def hash_libraries() -> dict[str, dict[str, str]]:
    """Return the SHA-256 of each library in `BUILT`, and of its source: C files, headers and compiler arguments."""
    # read as text, since Git may check out other line endings
    files = {path.name: path.read_text(encoding="utf-8") for path in HERE.glob("*.[ch]")}
    hashes = {}
    for name, arguments in list_arguments().items():
        source = json.dumps([files, arguments], sort_keys=True).encode()
        library = (BUILT / name).read_bytes()
        hashes[name] = {"source": hashlib.sha256(source).hexdigest(), "library": hashlib.sha256(library).hexdigest()}
    return hashes


if __name__ == "__main__":
    for path in build(BUILT):
        print(f"{path.name}: {path.stat().st_size:,} bytes")
    RECORD.write_text(json.dumps(hash_libraries(), indent=1) + "\n", encoding="utf-8")
