"""Name what is written under a temporary name, and remove what a killed process has left under one."""

import os
import secrets
import shutil
import zlib
from contextlib import suppress
from functools import lru_cache
from pathlib import Path


def name_part(target: Path) -> Path:
    """Return a new hidden name beside a target. It has the target's suffix, for writers that go by that."""
    return target.with_name(_prefix_parts(target) + secrets.token_hex(4) + target.suffix)


def remove_leftovers(target: Path) -> None:
    """Remove the files and folders that `name_part` has named for a target, as far as that is possible."""
    prefix = _prefix_parts(target)
    for path in _list_parts(target.absolute().parent):
        if path.name.startswith(prefix):
            shutil.rmtree(path, ignore_errors=True)
            with suppress(OSError):
                path.unlink()


def _prefix_parts(target: Path) -> str:
    return f".osediff-{zlib.crc32(os.fsencode(target.name)):08x}"


@lru_cache(8)  # they are older than this process, so a folder of thousands of images is listed once
def _list_parts(folder: Path) -> list[Path]:
    return list(folder.glob(".osediff-*"))
