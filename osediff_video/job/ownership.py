"""Make sure that a job's folder is ours alone, also on shares that map owners and that file managers visit."""

import os
import re
import shutil
import stat
import tempfile
from collections.abc import Sequence
from pathlib import Path

from image_core.errors import OutputError
from image_core.storage.permissions import create_folder, reset_windows_acl, restrict
from osediff_video.files.system_files import is_litter

OUR_NAME = re.compile(
    r"manifest\.json(\.part)?|(\d+-\d+\.)?lock|(prompts|survey|damaged)\.json|tones\.npy|\d{5,}\.(json|mkv|frames)(\.part)?"
    r"|beside|result(\.\w+)?|\.osediff-[0-9a-f]{16}(\.\w+)?"
)
"""Names of everything that a job writes."""


def claim_folder(folder: Path, guards: Sequence[Path] = ()) -> None:
    """Create a job's folder, or check the existing one. Raises OSError.

    Raises OutputError for a link, another user's folder, or one that holds a user's files.
    """
    is_new = not os.path.lexists(folder)
    if is_new:
        create_job_folder(folder, guards)
    where = f"{folder}: is needed for unfinished work, but"
    if folder.is_symlink():
        raise OutputError(f"{where} is a link; remove it or choose another output")
    if not is_owned(folder):
        raise OutputError(f"{where} belongs to another user; choose another output")
    for path in sorted(folder.iterdir()):
        if OUR_NAME.fullmatch(path.name):
            if path.is_symlink():
                raise OutputError(f"{where} holds the link {path.name}; remove it or choose another output")
        elif not (path.name.startswith((".", "@")) or is_litter(path.name)):
            raise OutputError(
                f"{where} holds {path.name}, which this program did not write; move it away or choose another output"
            )
    if not is_new:
        reset_windows_acl(folder)  # it may be private, which the result would inherit


def create_job_folder(folder: Path, guards: Sequence[Path]) -> None:
    """Create it as private as its guards, and wholly below a sticky folder such as /tmp, where nobody can replace it.

    The result is written in it, and shares can derive a file's permissions from the mode of its folder.
    """
    create_folder(folder, private=bool(folder.parent.stat().st_mode & stat.S_ISVTX))
    restrict(folder, guards)
    if not os.access(folder, os.W_OK):  # the share gave it to another owner, and we write through the group
        folder.rmdir()
        folder.mkdir(exist_ok=True)


def is_owned(folder: Path) -> bool:
    """Return whether a folder has the owner that our own files get here: a share may give all of them to one user."""
    owner = folder.stat().st_uid
    if os.name == "nt" or owner == os.geteuid():
        return True
    with tempfile.NamedTemporaryFile(dir=folder.parent, prefix=".osediff-") as file:
        return os.fstat(file.fileno()).st_uid == owner


def remove_folder(folder: Path) -> None:
    """Remove a job's emptied folder with what file managers have left in it. Any other file keeps it in place."""
    if all(is_litter(path.name) for path in folder.iterdir()):
        shutil.rmtree(folder, ignore_errors=True)
