"""Receive one file over HTTP: resumed, bounded in size, and never a web page in its place."""

import itertools
import shutil
import zipfile
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from huggingface_hub import constants
from huggingface_hub.errors import HfHubHTTPError
from humanize import naturalsize

from image_core.errors import DownloadError
from image_core.models.download_sources import LOST, SourceError, http_client, open_no_link

MIN_TIMEOUT_S = 30
MAX_TIMEOUT_S = 3600  # a setting of years overflows the timer of a new connection
MAX_BYTES = 8 << 30  # for a file of unknown size

ZIP_ALLOWANCE = 2
"""Only the hash of the member is pinned, so a zip that was packed again may be this many times as large."""


@dataclass(frozen=True)
class Transfer:
    """Describe a request. size: the expected bytes, where known; only approximate for a zip archive."""

    url: str
    size: int | None = None
    headers: Mapping[str, str] = field(default_factory=dict)
    is_zip: bool = False

    @property
    def max_bytes(self) -> int:
        if self.size is None:
            return MAX_BYTES
        return self.size * ZIP_ALLOWANCE if self.is_zip else self.size

    def is_cut_short(self, part: Path) -> bool:
        if self.is_zip:
            return not zipfile.is_zipfile(part)
        return count_bytes(part) < (self.size or 0)


def count_bytes(path: Path) -> int:
    return path.stat().st_size if path.is_file() else 0


def receive_file(transfer: Transfer, part: Path, progress: Callable[[int], None]) -> None:
    """Append the rest of a file to `part`. progress: called with the bytes that `part` holds.

    Raises SourceError, the HTTP library's errors, OSError, or DownloadError if the disk is too small.
    """
    part.parent.mkdir(parents=True, exist_ok=True)
    if count_bytes(part) > transfer.max_bytes:
        part.unlink()
    done = count_bytes(part)
    needed = (transfer.size or 0) - done
    free = shutil.disk_usage(part.parent).free
    if needed > free:
        raise DownloadError(f"{part}: needs {naturalsize(needed)}, but only {naturalsize(free)} of disk space is free")
    headers = {**transfer.headers, "Accept-Encoding": "identity"}  # ranges count the bytes of the file
    if done:
        headers["Range"] = f"bytes={done}-"
    timeout_s = min(max(MIN_TIMEOUT_S, constants.HF_HUB_DOWNLOAD_TIMEOUT), MAX_TIMEOUT_S)
    with http_client().stream("GET", transfer.url, headers=headers, follow_redirects=True, timeout=timeout_s) as reply:
        if reply.status_code == 416 and done:  # nothing is left
            return
        if reply.status_code not in (200, 206):
            raise HfHubHTTPError("no file", response=reply)
        _write_body(reply, transfer, part, progress)
        # without a length, a broken connection looks like the end
        if not part.exists() or ("content-length" not in reply.headers and transfer.is_cut_short(part)):
            raise SourceError(LOST)


def _write_body(reply: Any, transfer: Transfer, part: Path, progress: Callable[[int], None]) -> None:
    blocks = reply.iter_bytes()
    first = next(blocks, None)
    if first is None:
        return
    if reply.status_code == 200:  # from the start, whatever was requested
        if first.lstrip()[:1] == b"<" and b"\0" not in first[:8]:
            raise SourceError("sent a web page instead of the file (a download quota, or a login page of the network?)")
        part.unlink(missing_ok=True)
    done = count_bytes(part)
    with open_no_link(part) as file:
        for block in itertools.chain([first], blocks):
            done += len(block)
            if done > transfer.max_bytes:
                break
            file.write(block)
            file.flush()  # what is reported survives a process that is ended at once
            progress(done)
    if done > transfer.max_bytes:
        part.unlink()
        raise SourceError(
            f"sent more than the expected {naturalsize(transfer.size or MAX_BYTES)}; the file was removed"
        )
