"""Read and migrate the unfinished jobs of 0.1.0, whose records have no hashes."""

import hashlib
import json
from pathlib import Path
from typing import Any

from image_core.storage.files import sha256
from image_core.storage.reading import open_input
from image_core.storage.sealed import write_sealed
from osediff_video.sources.frame_list import list_frames

HASHED_BYTES = 1 << 20
PROMPTS = "prompts.json"


def read_plain(path: Path) -> dict[str, Any] | None:
    """Return an object from a file without a hash; None for anything else."""
    try:
        values = json.loads(path.read_text(encoding="utf-8"))
        return values if isinstance(values, dict) and "seal" not in values else None
    except OSError, ValueError, RecursionError:
        return None


def read_manifest(path: Path) -> dict[str, Any] | None:
    """Return the values of a manifest of 0.1.0; None for any other."""
    values = read_plain(path)
    return values if values is not None and values.get("format") == 1 else None


def is_same_source(before: dict[str, Any], source: Path) -> bool:
    """Return whether a source is the one that 0.1.0 recorded."""
    if source.is_dir():
        frames = [(path.name, path.stat().st_size, path.stat().st_mtime_ns) for path in list_frames(source)]
        return before["sha256"] == hashlib.sha256(json.dumps(frames).encode()).hexdigest()
    with open_input(source) as file:
        size = file.seek(0, 2)
        file.seek(0)
        digest = hashlib.sha256(file.read(HASHED_BYTES))
        file.seek(max(0, size - HASHED_BYTES))
        digest.update(file.read(HASHED_BYTES))
    return (before["bytes"], before["sha256"]) == (size, digest.hexdigest())


def carry_over(folder: Path) -> None:
    """Write the records of segments and prompts as they are written now. Raises OSError."""
    for record in sorted(folder.glob("[0-9]*.json")):
        values, file = read_plain(record), record.with_suffix(".mkv")
        if values is not None and file.is_file():
            facts = {"bytes": file.stat().st_size, "sha256": sha256(file), "bookmark": None}
            write_sealed(record, values | facts)
    if (prompts := read_plain(folder / PROMPTS)) is not None:
        shots = [{"first": s["first"], "sharpest": s["sharpest"], "prompt": s["words"]} for s in prompts["shots"]]
        write_sealed(folder / PROMPTS, {"shots": shots})
