"""Write files whole or not at all, hash them, and recognize failed downloads."""

import errno
import hashlib
import os
import shutil
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from image_core.errors import CheckpointError
from image_core.storage.parts import name_part, remove_leftovers
from image_core.storage.permissions import restrict

NOT_THE_FILE = {
    b"version https://git-lfs": "a Git LFS pointer; fetch the file that it stands for (git lfs pull)",
    b"<": "a web page; use the address that downloads the file (resolve or raw, not blob)",
}
"""How files begin that people have instead of weights."""

NO_SYNC = (errno.EINVAL, errno.ENOSYS, errno.EOPNOTSUPP, errno.ENOTSUP)
"""How a file system says that it cannot flush at all."""
NO_FOLDER_SYNC = (*NO_SYNC, errno.EBADF, errno.EACCES, errno.EPERM)
"""Windows and some network shares refuse it for a folder."""


@contextmanager
def replacing(path: Path, guards: Sequence[Path] = ()) -> Iterator[Path]:
    """Yield a new empty file beside `path` to write into, which takes the name `path` when the block ends well.

    It is on the disk before it takes the name, and gone when the block raises; what stood at `path` then stays. Its
    name cannot be guessed and it is created exclusively, so that a link planted in a shared folder is never followed;
    a link at `path` itself is replaced, not written through. An existing file's permissions are kept.
    guards: as in `restrict`. Raises OSError.
    """
    part = name_part(path)
    os.close(os.open(part, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o666))
    try:
        restrict(part, [path, *guards])
        yield part
        flush_to_disk(part)  # first: it opens the file for writing, which the kept permissions may forbid
        if path.is_file() and not path.is_symlink():
            with suppress(OSError):  # many shares have no permissions
                part.chmod(path.stat().st_mode & 0o777)
        restrict(part, [path, *guards])
        part.replace(path)
    except FileNotFoundError:
        if part.exists() or not path.exists():  # else another writer was quicker, and took it for a leftover
            raise
    finally:
        part.unlink(missing_ok=True)
    remove_leftovers(path)


def flush_descriptor(descriptor: int) -> None:
    """Do as `os.fsync`. On macOS, that alone leaves the data in the drive's cache. Raises OSError."""
    if sys.platform == "darwin":
        import fcntl

        try:
            fcntl.fcntl(descriptor, fcntl.F_FULLFSYNC)
            return
        except OSError as error:
            if error.errno not in (*NO_SYNC, errno.ENOTTY):  # as on network shares
                raise
    os.fsync(descriptor)


def flush_to_disk(path: Path) -> None:
    """Return when the content of a file is on the disk, not only in the system's cache. Raises OSError."""
    file = os.open(path, os.O_RDWR)
    try:
        flush_descriptor(file)
    except OSError as error:
        if error.errno not in NO_SYNC:
            raise
    finally:
        os.close(file)


def sync_folder(folder: Path) -> None:
    """Return when the names in a folder are on the disk, where the system can tell. Raises OSError."""
    try:
        descriptor = os.open(folder, os.O_RDONLY)
        try:
            flush_descriptor(descriptor)
        finally:
            os.close(descriptor)
    except OSError as error:
        if error.errno not in NO_FOLDER_SYNC:
            raise


def write_whole(path: Path, text: str, guards: Sequence[Path] = ()) -> None:
    """Replace a small file of text (UTF-8) atomically, on the disk when this returns. Raises OSError."""
    with replacing(path, guards) as part:
        part.write_text(text, encoding="utf-8")


def sha256(path: Path) -> str:
    """Return the SHA-256 of a file's content as 64 hexadecimal digits. Raises OSError."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()


def refuse_stand_ins(path: Path) -> None:
    """Raise CheckpointError for what a browser or git leaves in the place of a large file, and for no file at all."""
    if not path.is_file():
        raise CheckpointError(f"{path}: no such file")
    with path.open("rb") as file:
        start = file.read(64).lstrip()
    if b"\0" in start:
        return  # no text: "<" is part of a length
    for sign, what in NOT_THE_FILE.items():
        if start.startswith(sign):
            raise CheckpointError(f"{path}: this is not the file itself but {what}")


def link_or_copy(source: Path, file: Path) -> None:
    """Store the same content under another name; linked where the disk allows, so that it takes no room twice."""
    file.parent.mkdir(parents=True, exist_ok=True)
    with replacing(file) as part:
        part.unlink()
        try:
            os.link(source.resolve(), part)
        except OSError:
            shutil.copyfile(source, part)
