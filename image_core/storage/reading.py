"""Read files from disks and shares that fail now and then: retry, and never take a failure for damage."""

import errno
import io
import os
import time
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any, BinaryIO

from image_core.errors import ReadError

RETRY_DELAYS_S = (0.05, 0.5, 2.0, 4.0, 8.0)
"""Long enough in total for a USB disk or a wireless link to come back."""

WRONG_PATH = (errno.ENOENT, errno.EACCES, errno.EPERM, errno.EISDIR, errno.ENOTDIR, errno.ENAMETOOLONG, errno.ELOOP)
"""Errors of opening that waiting does not cure, unless the file was readable before."""

WRONG_OFFSET = (errno.EINVAL, errno.EOVERFLOW)
"""Errors of seeking or reading at an offset that no file can have. It comes from a damaged index, not from the disk."""

RETRIED = Counter[Path]()
"""Number of reads of each file that succeeded only when repeated."""


def retry_read[T](path: Path, read: Callable[[], T], *, was_readable: bool = False) -> T:
    """Return the result of `read`, which is repeated after an OSError. Raises ReadError if it keeps failing.

    was_readable: a missing or forbidden file is waited for too. Otherwise that OSError is raised at once.
    """
    failures = 0
    while True:
        try:
            result = read()
        except OSError as error:
            if error.errno in WRONG_PATH and not was_readable:
                raise
            if failures == len(RETRY_DELAYS_S):
                raise describe_failure(path, error) from error
            time.sleep(RETRY_DELAYS_S[failures])
            failures += 1
        else:
            if failures:
                RETRIED[path] += 1
            return result


def describe_failure(path: Path, error: OSError) -> ReadError:
    """Return the error that ends the work on a file."""
    return ReadError(
        f"{path}: reading failed ({error.strerror or error}); check the disk or the connection, then run the same "
        "command again"
    )


class InputFile(io.FileIO):
    """Read a file, and reopen it after a failure: the descriptors of a disk that has reconnected stay invalid."""

    # those of FileIO bypass `readinto`
    read = io.RawIOBase.read  # type: ignore[assignment]
    readall = io.RawIOBase.readall

    def __init__(self, path: Path) -> None:
        super().__init__(path)
        self.path = path
        self.is_stale = False

    def readinto(self, buffer: Any) -> int:
        """Fill a buffer from the current position. Raises ReadError."""
        if not self.seekable():
            return super().readinto(buffer)
        position = self.tell()
        return retry_read(self.path, lambda: self.read_at(position, buffer), was_readable=True)

    def read_at(self, position: int, buffer: Any) -> int:
        if self.is_stale:
            with io.FileIO(self.path) as reopened:
                os.dup2(reopened.fileno(), self.fileno(), inheritable=False)
            self.seek(position)
        self.is_stale = True
        try:
            count = super().readinto(buffer)
        except OSError as error:
            if error.errno not in WRONG_OFFSET or position < os.fstat(self.fileno()).st_size:
                raise
            count = 0
        self.is_stale = False
        return count


def open_input(path: Path) -> BinaryIO:
    """Open a file whose reads are retried. Raises ReadError, or OSError for a missing or forbidden file."""
    return io.BufferedReader(retry_read(path, lambda: InputFile(path)))


class FileBytes:
    """Slice an open file like bytes. Unlike a memory map, a failing disk gives an error and not a crash."""

    def __init__(self, file: BinaryIO) -> None:
        self.file = file
        self.size = os.fstat(file.fileno()).st_size

    def __len__(self) -> int:
        return self.size

    def __getitem__(self, part: slice) -> bytes:
        start, stop, _ = part.indices(self.size)
        self.file.seek(start)
        return self.file.read(max(0, stop - start))


def read_input(path: Path) -> bytes:
    """Return the content of a file. Raises as `open_input`."""
    return retry_read(path, path.read_bytes)


@contextmanager
def suppress_damage(*kinds: type[Exception]) -> Iterator[None]:
    """Do as `contextlib.suppress`, except for a ReadError: what is sampled must not depend on the disk's luck."""
    try:
        yield
    except ReadError:
        raise
    except kinds:
        return
