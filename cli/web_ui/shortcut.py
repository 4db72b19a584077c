"""Put an icon on the desktop that opens the page, for people who use no terminal."""

import os
import re
import shlex
import sys
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

import platformdirs

from osediff_video import OutputError

NAME = "Upscale videos"


def this_program() -> list[str]:
    """Return the command that starts this installation, from anywhere."""
    script = Path(sys.executable).with_name("osediff-video.exe" if os.name == "nt" else "osediff-video")
    return [str(script)] if script.is_file() else [sys.executable, "-m", "osediff_video"]


def write_shortcut(words: Sequence[str], system: str = sys.platform, folder: Path | None = None) -> Path:
    """Write a file that runs a command when it is clicked, and return it.

    words: the command. system: as `sys.platform` names it. folder: None is the desktop; on a Linux without one, the
    menu of programs. Raises OutputError where something else has its name.
    """
    if folder is None:
        folder = platformdirs.user_desktop_path()
        if system not in ("win32", "darwin") and not folder.is_dir():
            folder = platformdirs.user_data_path() / "applications"
            folder.mkdir(parents=True, exist_ok=True)
    if system == "win32":
        path, text = folder / f"{NAME}.cmd", for_windows(words)
    elif system == "darwin":
        path, text = folder / f"{NAME}.command", f"#!/bin/sh\nexec {shlex.join(words)}\n"
    else:
        path, text = folder / "osediff-video.desktop", for_linux(words)
    try:
        if path.exists() and not is_replaceable(path.read_bytes(), text.encode()):
            raise OutputError(f"{path}: already exists and does something else; remove it first")
        path.write_bytes(text.encode())
        with suppress(OSError):  # a share may have no permissions
            path.chmod(0o755)  # or a click opens it in an editor
    except OSError as error:
        raise OutputError(f"{path}: cannot be written: {error}") from error
    return path


def is_replaceable(old: bytes, new: bytes) -> bool:
    """Return whether a file is the wanted one, or like it starts the web UI, perhaps with other folders."""
    return old == new or all(re.search(rb"osediff[-_]video.*\bgui\b.*--open", text) for text in (old, new))


def for_linux(words: Sequence[str]) -> str:
    """Return an entry of the freedesktop.org specification, whose values are quoted twice: as words, and as text."""
    quoted = []
    for word in words:
        for sign in '\\"`$':
            word = word.replace(sign, f"\\{sign}")
        quoted.append(f'"{word}"'.replace("\\", "\\\\").replace("%", "%%"))
    lines = ["[Desktop Entry]", "Type=Application", f"Name={NAME}", f"Exec={' '.join(quoted)}", "Terminal=true"]
    return "\n".join([*lines, "Icon=video-x-generic", "Categories=AudioVideo;Video;", ""])


def for_windows(words: Sequence[str]) -> str:
    """Return a batch file. Its window stays open after an error, to be read."""
    # of D:\ the last sign would take the quotation mark for a letter
    quoted = (f'"{word}\\"' if word.endswith("\\") else f'"{word}"' for word in words)
    command = " ".join(quoted).replace("%", "%%")
    return "\r\n".join(["@echo off", "chcp 65001 >nul", command, "if errorlevel 1 pause", ""])
