"""Try the Vulkan drivers in a child process, and remember the answer until they change."""

import json
import os
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import platformdirs

from image_core.device.silence import silence
from image_core.storage.sealed import read_sealed, write_sealed
from image_core.vulkan import list_devices
from image_core.vulkan.drivers import describe_drivers

TIMEOUT_S = 20
"""A laptop takes several seconds to wake its discrete GPU."""


class Probe(NamedTuple):
    """Hold what `list_devices` returned. failure: what the driver did instead, such as "crashed (SIGSEGV)"."""

    devices: list[dict[str, Any]]
    failure: str | None = None


def probe_file() -> Path:
    return platformdirs.user_cache_path("osediff", appauthor=False) / "vulkan.json"


def forget_probe() -> None:
    with suppress(OSError):
        probe_file().unlink()


def load_probe() -> Probe:
    """Return the remembered answer, or try the drivers if there is none for them."""
    drivers = describe_drivers()
    file = probe_file()
    stored = read_sealed(file)
    if stored and stored.get("drivers") == drivers:
        return Probe(stored["devices"], stored["failure"])
    try:
        probe = run_probe()
    except OSError as error:  # not the driver's fault, so it is not remembered
        return Probe([], f"could not be tried ({error})")
    with suppress(OSError):  # then the next command tries them again
        file.parent.mkdir(parents=True, exist_ok=True)
        write_sealed(file, {"drivers": drivers, **probe._asdict()})
    return probe


def run_probe() -> Probe:
    """Start the drivers. Raises OSError if no process can be started."""
    if not Path(sys.executable or "").name.lower().startswith("python"):  # a program that embeds it has no child
        with silence():
            return Probe(list_devices.list_devices())
    child = subprocess.Popen(
        [sys.executable, "-P", list_devices.__file__],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.DEVNULL,
        env=os.environ | {"PYTHONPATH": os.pathsep.join(map(str, sys.path))},
        creationflags=getattr(subprocess, "CREATE_NO_WINDOW", 0),
    )
    try:
        output, _ = child.communicate(timeout=TIMEOUT_S)
    except subprocess.TimeoutExpired:
        return Probe([], f"did not answer within {TIMEOUT_S:g} s")
    finally:
        child.kill()
        with suppress(subprocess.TimeoutExpired):  # a process that hangs in the kernel cannot be killed
            child.communicate(timeout=1)
    for line in () if child.returncode else output.splitlines():
        if line == b"[]" or line.startswith(b'[{"number"'):  # drivers print lines of their own
            return Probe(json.loads(line))
    return Probe([], f"crashed ({describe_exit(child.returncode)})")


def describe_exit(code: int) -> str:
    if -code in signal.Signals.__members__.values():
        return signal.Signals(-code).name
    return f"exit code {code:#x}" if code > 255 else f"exit code {code}"
