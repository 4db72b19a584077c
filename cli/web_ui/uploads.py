"""Store files that are dropped on the web UI, and remove them when nothing needs them any more."""

import secrets
import shutil
import time
from collections.abc import AsyncIterator
from pathlib import Path

from osediff_video import OutputError

LARGEST_BYTES = 2_000_000_000
"""Dropped files are copied; larger ones are opened by their path, which copies nothing."""

KEPT_S = 24 * 3600
"""An open page may still show what was dropped within a day."""


async def receive(uploads: Path, name: str, chunks: AsyncIterator[bytes]) -> Path:
    """Store an upload in a folder of its own and return its path; of a broken one nothing is left.

    Raises OutputError, and what `chunks` raises.
    """
    path = uploads / secrets.token_hex(16) / name
    if name != path.name or name == ".." or "\0" in name:
        raise OutputError("expected a file name without a folder")
    try:
        await write(path, chunks)
    except BaseException as error:
        shutil.rmtree(path.parent, ignore_errors=True)
        if not isinstance(error, OSError):
            raise
        async for _ in chunks:  # a browser reads no answer before it has sent everything
            pass
        raise OutputError(f"cannot be copied to {uploads} ({error.strerror}). Open it by its path instead.") from error
    return path


async def write(path: Path, chunks: AsyncIterator[bytes]) -> None:
    """Write a stream to a file in a new folder. Raises OSError, and OutputError if it is too long."""
    path.parent.mkdir(0o700)
    with path.open("wb") as file:
        async for chunk in chunks:
            file.write(chunk)
            if file.tell() > LARGEST_BYTES:
                raise OutputError("is too large to upload. Open it by its path instead.")


def remove_unneeded(uploads: Path, queues: Path) -> None:
    """Remove older files that no request names which is still to be done, of any page.

    uploads: holds a folder for each file. queues: holds a folder of requests for each page.
    """
    records = [path.read_text(encoding="utf-8", errors="replace") for path in queues.glob("*/[0-9]*.json")]
    needed = "".join(record for record in records if '"state": "done"' not in record)
    for folder in uploads.iterdir():
        if folder.is_dir() and folder.name not in needed and time.time() - folder.stat().st_mtime > KEPT_S:
            shutil.rmtree(folder, ignore_errors=True)
