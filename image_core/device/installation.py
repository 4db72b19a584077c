"""Compare this installation with what the package's own metadata asks for, and name the command that mends it."""

import importlib.util
import os
import shlex
import subprocess
import sys
import traceback
from collections.abc import Iterator
from email.message import Message
from functools import cache
from importlib import metadata
from typing import TYPE_CHECKING, cast

from image_core.errors import ModelNotFoundError

if TYPE_CHECKING:
    from packaging.requirements import Requirement

PACKAGE = "osediff-video"
WITH_TORCH = {
    "torch", "torchvision", "diffusers", "peft", "transformers", "timm", "lpips", "accelerate", "spandrel",
    "tensorboard", "tomlkit", "decord",
}  # fmt: skip
"""What the small installation leaves out; see requirements-small.txt."""


def is_small() -> bool:
    return importlib.util.find_spec("torch") is None


def require_torch(what: str, instead: str = "") -> None:
    """Raise ModelNotFoundError in the small installation. instead: what to do without torch."""
    if is_small():
        raise ModelNotFoundError(
            f"{what} needs torch, which the small installation lacks: in a copy of the repository, run "
            f"{pip_install('.')}{instead and f'; or {instead}'}"
        )


def complaint(extra: str = "") -> str | None:
    """Return one sentence on what is missing or of a version that does not work, and how to mend it; None if nothing.

    extra: look at what this extra adds, too.
    """
    wrong: dict[str, tuple[str, str]] = {}
    try:
        for wanted, found in faults(extra):
            wrong.setdefault(wanted.name, (str(wanted), found))
    except ModuleNotFoundError as error:  # packaging itself
        return f"{error.name} is not installed: {pip_install(str(error.name))}"
    if not wrong:
        return None
    words, sentences = zip(*wrong.values(), strict=True)
    return f"{', '.join(sentences)}: {pip_install(*words)}"


def faults(extra: str = "") -> Iterator[tuple["Requirement", str]]:
    """Yield each requirement that is not met, with what was found; of the libraries' own requirements, missing ones."""
    from packaging.requirements import Requirement

    waiting = [(PACKAGE, frozenset({extra}))]
    seen = set(waiting)
    while waiting:
        name, extras = waiting.pop()
        for line in record(name).get_all("Requires-Dist") or ():
            wanted = Requirement(line)
            if wanted.marker and not any(wanted.marker.evaluate({"extra": one}) for one in extras or {""}):
                continue
            if wanted.name in WITH_TORCH and is_small():
                continue
            wanted.marker = None  # it holds here, and is nothing to type
            version = record(wanted.name)["Version"]
            if version is None:
                yield wanted, f"{wanted.name} is not installed{working(wanted)}"
            elif name == PACKAGE and not wanted.specifier.contains(version, prereleases=True):
                yield wanted, f"{wanted.name} {version} is installed{working(wanted)}"
            following = (wanted.name, frozenset(wanted.extras))
            if following not in seen:
                seen.add(following)
                waiting.append(following)


@cache
def record(name: str) -> Message:
    """Return the record that a library was installed with; an empty one where it is missing, or half installed."""
    try:
        return cast(Message, metadata.metadata(name) or Message())
    except metadata.PackageNotFoundError, FileNotFoundError:
        return Message()


def working(wanted: "Requirement") -> str:
    """Return which versions work, in brackets."""
    return f" (versions that work: {wanted.specifier})" if wanted.specifier else ""


def pip_install(*words: str) -> str:
    """Return the command that installs into this very environment; those of uv have no pip."""
    python = subprocess.list2cmdline([sys.executable]) if os.name == "nt" else shlex.quote(sys.executable)
    pip = f"{python} -m pip install"
    if importlib.util.find_spec("pip") is None:
        pip = f"uv pip install --python {python}"
    return " ".join([pip, *(word if word.startswith("-") else f'"{word}"' for word in words)])


def import_complaint(error: ImportError, extra: str) -> str:
    """Return why a library of an extra cannot be imported, and what mends it."""
    return complaint(extra) or damage(error) or str(error)


def damage(error: Exception) -> str | None:
    """Return how to reinstall a library that is present but fails to import; None if no library's import failed."""
    # a DLL that does not load is reported without its package, and by torch as an OSError
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__) if frame.f_code.co_name == "<module>"]
    importing = [str(frame.f_globals.get("__name__")) for frame in reversed(frames)]
    named = [error.name] if isinstance(error, ImportError) and error.name else []
    advice = (reinstall_advice(module, str(error)) for module in (*named, *importing))
    return next(filter(None, advice), None)


def reinstall_advice(module: str, failure: str) -> str | None:
    """Return the failure of an import with the command that reinstalls its library; None for our own modules."""
    names = [name for name in metadata.packages_distributions().get(module.partition(".")[0], ()) if name != PACKAGE]
    if not names:
        return None
    command = pip_install("--force-reinstall", "--no-deps", *(f"{name}=={record(name)['Version']}" for name in names))
    runtime = ", or the Microsoft Visual C++ Redistributable is missing" if "dll" in failure.lower() else ""
    return f"{' '.join(failure.split())[:300]}; {names[0]} seems to be damaged{runtime}: {command}"


def import_problem(module: str) -> str | None:
    """Return why an installed library cannot be imported, and the remedy. It is tried in a process of its own."""
    if module in sys.modules or importlib.util.find_spec(module) is None:
        return None
    done = subprocess.run(
        [sys.executable, "-P", "-c", f"import {module}"], capture_output=True, text=True, errors="replace"
    )
    if not done.returncode:
        return None
    failure = done.stderr.strip().rpartition("\n")[2] or f"importing {module} ends with code {done.returncode}"
    return reinstall_advice(module, failure) or failure
