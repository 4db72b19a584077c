"""Read and write the small files in which the web UI keeps its state."""

import json
from contextlib import suppress
from pathlib import Path
from typing import Any

from image_core.storage.files import write_whole


def read_json(file: Path) -> dict[str, Any]:
    """Return the object in a file; an empty one if the file is missing or damaged."""
    with suppress(OSError, ValueError, RecursionError):
        values = json.loads(file.read_bytes())
        if isinstance(values, dict):
            return values
    return {}


def write_json(file: Path, values: dict[str, Any]) -> None:
    """Replace a file with values as JSON. Raises OSError."""
    write_whole(file, json.dumps(values))
