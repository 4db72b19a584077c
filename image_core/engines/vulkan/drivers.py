"""Describe the installed Vulkan drivers without starting them, so that an update is noticed."""

import importlib.util
import json
import os
import platform
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import psutil

VARIABLES = ("VK_", "MESA_", "DRI_", "NVIDIA_", "__NV_", "LD_LIBRARY_PATH", "DYLD_LIBRARY_PATH")
"""The beginnings of the environment variables that choose drivers or hide GPUs."""

MANIFEST_VARIABLES = ("VK_DRIVER_FILES", "VK_ICD_FILENAMES", "VK_ADD_DRIVER_FILES")
MANIFEST_ROOTS = ("/etc", "/usr/share", "/usr/local/share", "/usr/local/etc", "~/.config", "~/.local/share")
DISPLAY_ADAPTERS = r"SYSTEM\CurrentControlSet\Control\Class\{4d36e968-e325-11ce-bfc1-08002be10318}"


def describe_drivers() -> dict[str, object]:
    """Return values that change with a driver, a GPU or ncnn. The boot time covers what the others miss."""
    spec = importlib.util.find_spec("ncnn")
    manifests = list(find_manifests())
    files = [*manifests, *filter(None, map(find_library, manifests))]
    files.append(Path("/etc/ld.so.cache"))  # for libraries that a manifest names without a path
    if spec and spec.origin:
        files.append(Path(spec.origin))
    nodes = [*Path("/dev/dri").glob("render*"), *Path("/dev").glob("nvidia[0-9]*")] if os.name == "posix" else []
    return {
        "system": [platform.node(), platform.release(), psutil.boot_time() // 600],
        "variables": {name: value for name, value in os.environ.items() if name.startswith(VARIABLES)},
        "files": {str(file): stamp_file(file) for file in files},
        "nodes": {str(node): os.access(node, os.W_OK) for node in nodes},
        "adapters": list_adapter_versions(),
    }


def find_manifests() -> Iterator[Path]:
    """Yield the files that describe drivers and implicit layers, such as overlays."""
    places = [entry for name in MANIFEST_VARIABLES for entry in os.environ.get(name, "").split(os.pathsep) if entry]
    places += [f"{root}/vulkan/{kind}" for root in MANIFEST_ROOTS for kind in ("icd.d", "implicit_layer.d")]
    for place in places:
        with suppress(OSError, RuntimeError):  # a user may have no home
            path = Path(place).expanduser()
            yield from sorted(path.glob("*.json")) if path.is_dir() else [path]


def find_library(manifest: Path) -> Path | None:
    try:
        return manifest.parent / str(json.loads(manifest.read_bytes())["ICD"]["library_path"])
    except OSError, ValueError, KeyError, TypeError:
        return None


def stamp_file(path: Path) -> list[int] | None:
    try:
        status = path.stat()
    except OSError, ValueError:
        return None
    return [status.st_size, status.st_mtime_ns]


def list_adapter_versions() -> list[str]:
    """Return the driver version of each display adapter on Windows."""
    versions: list[str] = []
    if sys.platform == "win32":
        import winreg

        with suppress(OSError), winreg.OpenKey(winreg.HKEY_LOCAL_MACHINE, DISPLAY_ADAPTERS) as adapters:
            for index in range(winreg.QueryInfoKey(adapters)[0]):
                with suppress(OSError), winreg.OpenKey(adapters, winreg.EnumKey(adapters, index)) as adapter:
                    versions.append(str(winreg.QueryValueEx(adapter, "DriverVersion")[0]))
    return versions
