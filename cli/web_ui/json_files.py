"""Read and write the small files in which the web UI keeps its state."""

import json
import os
from contextlib import suppress
from pathlib import Path
from typing import Any


def read_json(file: Path) -> dict[str, Any]:
    """Return the object in a file; an empty one if the file is missing or damaged."""
    with suppress(OSError, ValueError, RecursionError):
        values = json.loads(file.read_text(encoding="utf-8"))
        if isinstance(values, dict):
            return values
    return {}


def write_json(file: Path, values: dict[str, Any]) -> None:
    """Replace a file with values as JSON. Raises OSError."""
    replace_file(file, json.dumps(values).encode())


def replace_file(file: Path, data: bytes) -> None:
    """Replace a file, whole or not at all, even if the power fails. Raises OSError."""
    part = file.with_suffix(".part")
    with part.open("wb") as stream:
        stream.write(data)
        stream.flush()
        with suppress(OSError):  # some shares cannot
            os.fsync(stream.fileno())
    part.replace(file)
