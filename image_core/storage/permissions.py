"""Give a result the permissions of any new file in its folder, or fewer.

A file gets them where it is created, and keeps them when it is moved or linked. On Windows, a folder of mode 0700,
such as a `TemporaryDirectory`, gives all files in it an ACL for their owner alone. So no result may be written there.
"""

import os
import shutil
import stat
import struct
import subprocess
import sys
from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path

from image_core.storage.parts import name_part, remove_leftovers

IS_WINDOWS = os.name == "nt"
NO_WINDOW = getattr(subprocess, "CREATE_NO_WINDOW", 0)
POSIX_ACLS = ("system.posix_acl_access", "system.posix_acl_default")
ACL_GROUP = 4
"""The tag of the entry for a file's own group."""


def create_folder(folder: Path, *, private: bool) -> None:
    """Create a folder unless it exists. private: for its owner alone, except on Windows. Raises OSError."""
    folder.mkdir(mode=0o700 if private and not IS_WINDOWS else 0o777, exist_ok=True)


def restrict(path: Path, guards: Sequence[Path]) -> None:
    """Take from group and others what any of the guards denies them. Windows and many shares have no such modes.

    guards: files or folders; missing ones deny nothing. The path gets the group of those that only a group may read.
    """
    statuses = [guard.stat() for guard in guards if os.path.exists(guard)]  # noqa: PTH110 - never raises
    if sys.platform == "win32" or not statuses:
        return
    groups = {status.st_gid for status in statuses if not status.st_mode & stat.S_IROTH}
    with suppress(OSError):
        if len(groups) == 1:
            os.chown(path, -1, *groups)
    with suppress(OSError):
        before = path.stat()
        mode = before.st_mode if groups <= {before.st_gid} else before.st_mode & ~stat.S_IRWXG
        for status in statuses:
            may_enter = (status.st_mode & 0o044) >> 2  # a folder, for those who may read a file
            mode &= status.st_mode | may_enter | ~0o077
        # with an ACL of its own, the group's bits also limit those whom that names
        if any(map(acl_excludes_group, guards)) and not read_acl(path):
            mode &= ~stat.S_IRWXG
        if mode != before.st_mode:
            path.chmod(stat.S_IMODE(mode))


def acl_excludes_group(path: Path) -> bool:
    """Return whether an ACL keeps a file's own group from reading it. The mode then shows what named users may do."""
    return any(tag == ACL_GROUP and not allowed & os.R_OK for tag, allowed, _ in read_acl(path))


def read_acl(path: Path) -> list[tuple[int, ...]]:
    """Return the tag, the permissions and the id of each entry of a POSIX ACL."""
    if sys.platform == "linux":
        with suppress(OSError):
            return list(struct.iter_unpack("<HHI", os.getxattr(path, POSIX_ACLS[0])[4:]))
    return []


@contextmanager
def staging_folder(target: Path) -> Iterator[Path]:
    """Yield a new hidden folder beside a target, which will be moved out of it. It is then removed. Raises OSError."""
    folder = name_part(target)
    folder.mkdir()
    try:
        yield folder
    finally:
        shutil.rmtree(folder, ignore_errors=True)
    remove_leftovers(target)


def inherit_permissions(folder: Path) -> None:
    """Give a folder and its content the permissions of new ones, as far as the file system allows. Raises OSError."""
    if IS_WINDOWS:
        reset_windows_acl(folder)
        return
    with staging_folder(folder) as new_folder:
        new_file = new_folder / "file"
        new_file.touch()
        for path in (folder, *folder.rglob("*")):
            copy_permissions(new_folder if path.is_dir() else new_file, path)


def copy_permissions(source: Path, target: Path) -> None:
    """Copy the group, the mode and the ACLs. Many shares have none of them. Raises OSError."""
    status = source.stat()
    if sys.platform != "win32":
        with suppress(OSError):
            os.chown(target, -1, status.st_gid)
    if target.stat().st_mode != status.st_mode:  # for a user outside the group, chmod would clear the setgid bit
        with suppress(OSError):
            target.chmod(stat.S_IMODE(status.st_mode))
    if sys.platform == "linux":
        for name in POSIX_ACLS:
            with suppress(OSError):
                os.setxattr(target, name, os.getxattr(source, name))


def reset_windows_acl(folder: Path) -> None:
    """Replace the ACLs of a folder and its content with inherited ones. Do nothing on other systems."""
    if not IS_WINDOWS:
        return
    icacls = Path(os.environ.get("SYSTEMROOT", r"C:\Windows"), "System32", "icacls.exe")
    command: list[Path | str] = [icacls, folder.absolute(), "/reset", "/T", "/C", "/L"]
    with suppress(OSError):
        subprocess.run(command, capture_output=True, check=False, creationflags=NO_WINDOW)
