"""Run osediff-video as a process of its own: it shares no library with ComfyUI, and no frame fills its memory."""

import hashlib
import json
import os
import queue
import shutil
import subprocess
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

MISSING = (
    "the command osediff-video is not found: install it beside ComfyUI, in an environment of its own (docs/install.md "
    "there has one line for it), or let OSEDIFF_VIDEO name it"
)
KEPT = (".mp4", ".mkv", ".mov", ".webm")
HEAD_BYTES = 1 << 24
"""With the size, enough to know a file again that ComfyUI has written anew."""

PATIENCE_S = 0.25
"""How often an interruption is looked for while the command says nothing."""

STOPPING_S = 20.0


def find_command() -> str:
    """Return the command. Raises RuntimeError where there is none."""
    places = (os.environ.get("OSEDIFF_VIDEO"), "osediff-video", str(Path.home() / ".local" / "bin" / "osediff-video"))
    found = next((path for place in places if place and (path := shutil.which(place))), None)
    if found is None:
        raise RuntimeError(MISSING)
    return found


def name_result(source: Path, words: Sequence[str]) -> str:
    """Return a name that is the same for the same file and settings, so that interrupted work is found again."""
    with source.open("rb") as file:
        facts = [hashlib.sha256(file.read(HEAD_BYTES)).hexdigest(), source.stat().st_size, *words]
    digest = hashlib.sha256(json.dumps(facts).encode()).hexdigest()[:8]
    suffix = source.suffix.lower()
    return f"{source.stem}_{digest}{suffix if suffix in KEPT else '.mkv'}"


def upscale(
    source: Path,
    target: Path,
    words: Sequence[str],
    progress: Callable[[int, int], None],
    check: Callable[[], None],
) -> Path:
    """Run the command to its end, and return the file that it made.

    words: more options. progress: told how many frames are finished, and of how many. check: called again and again;
    what it raises ends the command, which keeps what is finished. Raises RuntimeError with the command's own reason.
    """
    clean = {name: value for name, value in os.environ.items() if name not in ("PYTHONPATH", "PYTHONHOME")}
    with subprocess.Popen(
        [find_command(), "upscale", str(source), "-o", str(target), "--json", *words],
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        env=clean | {"PYTHONIOENCODING": "utf-8"},
        encoding="utf-8",
        errors="replace",
    ) as process:
        lines: queue.Queue[str | None] = queue.Queue()
        reader = threading.Thread(target=read_lines, args=(process, lines), daemon=True)
        reader.start()
        try:
            last = follow(lines, progress, check)
        except BaseException:
            stop(process)
            raise
        finally:
            reader.join(STOPPING_S)
    if process.returncode:
        raise RuntimeError(last or f"osediff-video ended with code {process.returncode}")
    return target


def follow(lines: "queue.Queue[str | None]", progress: Callable[[int, int], None], check: Callable[[], None]) -> str:
    """Tell `progress` of each event about frames, and return the last words that the command said beside those."""
    last = ""
    while (line := next_line(lines, check)) is not None:
        event = read_event(line)
        if event.get("event") == "progress" and event.get("total"):
            progress(event["frames"], event["total"])
        elif message := event.get("message") or ("" if event else line.strip()):
            last = message
    return last


def read_lines(process: "subprocess.Popen[str]", lines: "queue.Queue[str | None]") -> None:
    """Hand on what the command says, and None at its end."""
    assert process.stdout is not None
    for line in process.stdout:
        lines.put(line)
    lines.put(None)


def next_line(lines: "queue.Queue[str | None]", check: Callable[[], None]) -> str | None:
    """Wait for a line. Raises what `check` raises."""
    while True:
        check()
        try:
            return lines.get(timeout=PATIENCE_S)
        except queue.Empty:
            continue


def read_event(line: str) -> dict[str, Any]:
    """Return an event of the command; an empty one for words that it says beside them."""
    try:
        event = json.loads(line)
    except ValueError:
        return {}
    return event if isinstance(event, dict) else {}


def stop(process: "subprocess.Popen[str]") -> None:
    """End the command; its finished segments are kept."""
    process.terminate()  # not SIGINT, which a ComfyUI started with & hands down as ignored
    try:
        process.wait(STOPPING_S)
    except subprocess.TimeoutExpired:
        process.kill()
        process.wait()
