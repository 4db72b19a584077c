"""Lock files, also on shares without locks."""

import errno
import hashlib
import os
import sys
import tempfile
from contextlib import nullcontext
from pathlib import Path

from filelock import BaseFileLock, FileLock

NO_LOCKS = (errno.ENOLCK, errno.ENOSYS, errno.EOPNOTSUPP, errno.ENOTSUP, errno.EINVAL)


class NoLock(nullcontext[None]):
    """Stand in for a lock where no file system has any."""

    is_locked = False

    def acquire(self) -> None:
        self.is_locked = True

    def release(self) -> None:
        self.is_locked = False


Lock = BaseFileLock | NoLock


def make_lock(path: Path, timeout_s: float = 0) -> Lock:
    """Return a lock on `path`, whose folder must exist. The system releases it when its process dies. Raises OSError.

    On a file system without locks, a local file is locked instead, which excludes only processes of this machine.
    A marker file on the share would outlive a killed process, and keep its job from resuming.
    """
    if not supports_locks(path.parent):
        os.close(os.open(path, os.O_CREAT | os.O_WRONLY, 0o666))  # others find locks by listing the folder
        key = hashlib.sha256(os.fsencode(Path.home()) + os.fsencode(path.resolve())).hexdigest()
        path = Path(tempfile.gettempdir()) / f"osediff-{key[:32]}.lock"
        if not supports_locks(path.parent):
            return NoLock()
    return FileLock(path, timeout=timeout_s, thread_local=False)


def supports_locks(folder: Path) -> bool:
    if sys.platform == "win32":
        return True
    import fcntl

    with tempfile.TemporaryFile(dir=folder, prefix=".osediff-") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
        except OSError as error:
            return error.errno not in NO_LOCKS
    return True
