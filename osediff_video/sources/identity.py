"""Tell one source from another by a stamp that is quick to compare, and by the hash of all it holds."""

import hashlib
import json
import os
import threading
from collections.abc import Sequence
from concurrent.futures import Future
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from image_core.errors import MediaError
from image_core.reporting.activity import doing
from image_core.storage.files import sha256
from image_core.storage.reading import open_input, retry_read
from osediff_video.files.suffixes import PIPE
from osediff_video.sources.frame_list import is_sequence, list_frames

BLOCK_BYTES = 1 << 20
SAMPLES = 32
SAMPLE_BYTES = 1 << 16
_HASHES: dict[str, str] = {}
"""Hashes of what was read, by stamps."""


@dataclass(frozen=True)
class Identity:
    """Identify the sources of a job.

    stamp: hash of names, sizes, times and inodes. The system renews the time of change with every write, so the
    content behind an equal stamp is equal; not so on Windows, which keeps no such time.
    sha256: of all bytes, by which a copied or touched file is still known.
    """

    stamp: str
    sha256: str


def identify(sources: Sequence[Path]) -> Identity:
    """Read and hash the sources. Raises MediaError for one that cannot be read, or changes meanwhile."""
    stamp = stamp_of(sources)
    digest = hashlib.sha256()
    for path in files_of(sources):
        try:
            with open_input(path) as file:
                while block := file.read(BLOCK_BYTES):
                    digest.update(block)
        except OSError as error:
            raise MediaError(f"{path}: cannot be read ({error})") from error
    if stamp_of(sources) != stamp:
        raise MediaError(f"{sources[0]}: changes while it is read; run again when it is complete")
    return Identity(stamp, digest.hexdigest())


def identify_beside(sources: Sequence[Path]) -> Future[Identity]:
    """Run `identify` in a thread of its own, which reads while others work and keeps no program alive."""
    result: Future[Identity] = Future()

    def work() -> None:
        try:
            result.set_result(identify(sources))
        except BaseException as error:  # raised where the result is asked for
            result.set_exception(error)

    threading.Thread(target=work, name="identify", daemon=True).start()
    return result


def is_unchanged(sources: Sequence[Path], before: Identity) -> bool:
    """Return whether the sources are unchanged; they are read only if their stamp differs. Raises MediaError."""
    if os.name == "nt":
        return identify(sources).sha256 == before.sha256
    return stamp_of(sources) == before.stamp or hash_files(sources) == before.sha256


def hash_files(sources: Sequence[Path]) -> str:
    """Return the hash that `identify` does. A process reads unchanged files once. Raises MediaError."""
    stamp = stamp_of(sources)
    if stamp not in _HASHES:
        with doing("hashing the file"):
            _HASHES[stamp] = identify(sources).sha256
    return _HASHES[stamp]


def compute_signature(sources: Sequence[Path]) -> str:
    """Return a hash of the sizes and the content of files, whatever their names and dates. Raises OSError.

    Of a large video only the two ends and evenly spaced blocks are read. Small files and frames are read whole.
    """
    digest = hashlib.sha256()
    for path in files_of(sources):
        size = path.stat().st_size
        digest.update(f"{size}:".encode())
        if size <= SAMPLES * SAMPLE_BYTES or path not in sources:
            digest.update(retry_read(path, partial(sha256, path)).encode())
            continue
        with open_input(path) as file:
            for number in range(SAMPLES):
                file.seek((size - SAMPLE_BYTES) * number // (SAMPLES - 1))
                digest.update(file.read(SAMPLE_BYTES))
    return digest.hexdigest()


def stamp_of(sources: Sequence[Path]) -> str:
    """Return the hash of what the file system says of the sources. Raises MediaError for a missing one."""
    facts = []
    for path in files_of(sources):
        try:
            status = path.stat()
        except OSError as error:
            raise MediaError(f"{path}: no such file any more ({error})") from error
        facts.append((path.name, status.st_size, status.st_mtime_ns, status.st_ctime_ns, status.st_ino))
    return hashlib.sha256(json.dumps(facts).encode()).hexdigest()


def files_of(sources: Sequence[Path]) -> list[Path]:
    """Return the files whose content counts, including those in folders of frames; a pipe can be read only once."""
    files: list[Path] = []
    for source in (source for source in sources if source != PIPE):
        if is_sequence(source):
            files += list_frames(source)
        elif source.is_file():
            files.append(source)
    return files
