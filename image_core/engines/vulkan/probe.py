"""Try the Vulkan drivers in a child process, and remember the answer until they change."""

import json
import os
import signal
import subprocess
import sys
import tempfile
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

import platformdirs

from image_core.device.silence import silence
from image_core.engines.vulkan import list_devices
from image_core.engines.vulkan.drivers import describe_drivers
from image_core.engines.vulkan.instance import start_drivers
from image_core.storage.sealed import read_sealed, write_sealed

TIMEOUT_S = 20
"""A laptop takes several seconds to wake its discrete GPU."""

VERSION = 2
"""Counts up when remembered answers may be wrong. The first version rejected a driver that crashed only at exit."""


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
    if stored and stored.get("version") == VERSION and stored.get("drivers") == drivers:
        return Probe(stored["devices"], stored["failure"])
    try:
        probe = run_probe()
    except OSError as error:  # not the driver's fault, so it is not remembered
        return Probe([], f"could not be tried ({error})")
    with suppress(OSError):  # then the next command tries them again
        file.parent.mkdir(parents=True, exist_ok=True)
        write_sealed(file, {"version": VERSION, "drivers": drivers, **probe._asdict()})
    return probe


def run_probe() -> Probe:
    """Start the drivers. Raises OSError if no process can be started."""
    if not Path(sys.executable or "").name.lower().startswith("python"):  # a program that embeds it has no child
        with suppress(ImportError, AttributeError):  # then there are no devices
            start_drivers()
        with silence():
            return Probe(list_devices.list_devices())
    with tempfile.TemporaryFile() as output:  # unlike a pipe, it can be read while the child hangs
        child = subprocess.Popen(
            [sys.executable, "-P", list_devices.__file__],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.DEVNULL,
            env=os.environ | {"PYTHONPATH": os.pathsep.join(map(str, sys.path))},
            creationflags=getattr(subprocess, "CREATE_NO_WINDOW", 0),
        )
        failure = wait_for_child(child)
        output.seek(0)
        devices = find_answer(output.read())
    return Probe([], failure) if devices is None else Probe(devices)


def wait_for_child(child: subprocess.Popen[bytes]) -> str:
    """Wait until the child has ended, or end it. Returns what to report if it has left no answer."""
    try:
        return f"crashed ({describe_exit(child.wait(TIMEOUT_S))})"
    except subprocess.TimeoutExpired:
        return f"did not answer within {TIMEOUT_S:g} s"
    finally:
        child.kill()
        with suppress(subprocess.TimeoutExpired):  # a process that hangs in the kernel cannot be killed
            child.wait(1)


def find_answer(output: bytes) -> list[dict[str, Any]] | None:
    """Return the devices that the child has printed; None without a complete answer."""
    for line in output.splitlines():
        if line == b"[]" or line.startswith(b'[{"number"'):  # drivers print lines of their own
            with suppress(ValueError):
                return list(json.loads(line))
    return None


def describe_exit(code: int) -> str:
    if -code in signal.Signals.__members__.values():
        return signal.Signals(-code).name
    return f"exit code {code:#x}" if code > 255 else f"exit code {code}"
