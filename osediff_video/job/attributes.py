"""Keep a result's record with the result, in an extended attribute, for a container without the user's state folder.

Only Linux has these in Python, and not on every file system. Elsewhere nothing is kept.
"""

import json
import os
import sys
import zlib
from contextlib import suppress
from pathlib import Path
from typing import Any

NAME = "user.osediff.finished"


def attach_record(result: Path, values: dict[str, Any]) -> None:
    """Store values in JSON's types. They are compressed, since ext4 has one block for all attributes of a file."""
    if sys.platform == "linux":
        with suppress(OSError):
            os.setxattr(result, NAME, zlib.compress(json.dumps(values).encode()))


def has_record(result: Path) -> bool:
    """Return whether a file was a result once: an editor that saves in place leaves the attribute."""
    if sys.platform == "linux":
        with suppress(OSError):
            return NAME in os.listxattr(result)
    return False


def read_attached(result: Path, content: str) -> dict[str, Any]:
    """Return the stored values if their "content" is this hash of the result; an edit may keep the attribute."""
    if sys.platform == "linux":
        with suppress(OSError, ValueError, zlib.error):
            values = json.loads(zlib.decompress(os.getxattr(result, NAME)))
            if isinstance(values, dict) and values.get("content") == content:
                return values
    return {}
