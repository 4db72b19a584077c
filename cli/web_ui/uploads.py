"""Store files that are dropped on the web UI, and remove them when nothing needs them any more."""

import os
import secrets
import shutil
import time
from collections.abc import AsyncIterator
from pathlib import Path

from osediff_video import OutputError
from osediff_video.job.companions.finding import APPLE_EDITS, TIMED, TRACK_FOLDERS, find_companions

LARGEST_BYTES = 2_000_000_000
"""Dropped files are copied; larger ones are opened by their path, which copies nothing."""

KEPT_S = 24 * 3600
"""An open page may still show what was dropped within a day."""

COMPANIONS = (*TIMED, ".xmp", ".json", ".thm", ".xml", APPLE_EDITS)
"""Endings of the files that are no sources, but may belong to one."""


async def receive(
    uploads: Path, name: str, chunks: AsyncIterator[bytes], modified_ms: int | None = None, beside: str = ""
) -> Path:
    """Store an upload with its date and return its path; of a broken one nothing is left.

    beside: an earlier upload whose folder it shares, so that jobs find companions as they do beside any source.
    Raises OutputError, and what `chunks` raises.
    """
    folder = choose_folder(uploads, name, beside)
    is_new = not folder.exists()
    try:
        folder.mkdir(0o700, exist_ok=True)
        await write(folder / name, chunks, modified_ms)
    except BaseException as error:
        if is_new:
            shutil.rmtree(folder, ignore_errors=True)
        if not isinstance(error, OSError):
            raise
        async for _ in chunks:  # a browser reads no answer before it has sent everything
            pass
        raise OutputError(f"cannot be copied to {uploads} ({error.strerror}). Open it by its path instead.") from error
    return folder / name


def choose_folder(uploads: Path, name: str, beside: str) -> Path:
    """Return the folder of an upload; a new one where it would replace a source. Raises OutputError."""
    parts = name.split("/")
    is_in_subs = parts[0].lower() in TRACK_FOLDERS and is_companion(Path(name))
    has_plain_parts = all(part == Path(part).name and part not in ("", "..") and "\0" not in part for part in parts)
    if not has_plain_parts or (len(parts) > 1 and not is_in_subs):
        raise OutputError("expected a file name without a folder")
    shared = locate_drop(uploads, beside) if beside else None
    if shared and (is_companion(Path(name)) or not (shared / name).exists()):
        return shared
    return uploads / secrets.token_hex(16)


def locate_drop(uploads: Path, upload: str) -> Path:
    """Return the folder that holds an upload with those that came with it. Raises OutputError for any other file."""
    place = Path(upload).resolve()
    if uploads.resolve() not in place.parent.parents:
        raise OutputError("belongs to a file that was opened by its path; put it into that file's folder")
    return uploads / place.relative_to(uploads.resolve()).parts[0]


def is_companion(path: Path) -> bool:
    return path.suffix.lower() in COMPANIONS


async def write(path: Path, chunks: AsyncIterator[bytes], modified_ms: int | None) -> None:
    """Write a stream to a file, whole or not at all. Raises OSError, and OutputError if it is too long."""
    path.parent.mkdir(parents=True, exist_ok=True)
    partial = path.with_name(f".{secrets.token_hex(8)}")  # not `replacing`, whose flush would hold up the server
    try:
        with partial.open("wb") as file:
            async for chunk in chunks:
                file.write(chunk)
                if file.tell() > LARGEST_BYTES:
                    raise OutputError("is too large to upload. Open it by its path instead.")
        if modified_ms is not None:
            os.utime(partial, ns=(time.time_ns(), modified_ms * 1_000_000))
        partial.replace(path)
    finally:
        partial.unlink(missing_ok=True)


def list_orphans(uploads: Path, companions: list[str]) -> list[str]:
    """Return the names of the uploaded companions that belong to no source. Raises OutputError."""
    folders = {locate_drop(uploads, companion) for companion in companions}
    sources = [path for folder in folders for path in folder.iterdir() if path.is_file() and not is_companion(path)]
    taken = {path for source in sources for path in find_companions(source, source)}
    # the plan says that the edits of Apple Photos are left out
    return [path.name for path in map(Path, companions) if path not in taken and path.suffix.lower() != APPLE_EDITS]


def remove_unneeded(uploads: Path, queues: Path) -> None:
    """Remove older files that no request names which is still to be done, of any page.

    uploads: holds a folder for each drop. queues: holds a folder of requests for each page.
    """
    records = [path.read_text(encoding="utf-8", errors="replace") for path in queues.glob("*/[0-9]*.json")]
    needed = "".join(record for record in records if '"state": "done"' not in record)
    for folder in uploads.iterdir():
        if folder.is_dir() and folder.name not in needed and time.time() - folder.stat().st_mtime > KEPT_S:
            shutil.rmtree(folder, ignore_errors=True)
