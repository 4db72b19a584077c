"""Let a finished result take the name of its target. `osediff_video.files.target` says what may be replaced."""

import os
import shutil
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from image_core.errors import OutputError
from image_core.storage.files import sync_folder
from image_core.storage.parts import name_part
from osediff_video.files.target import IN_USE, check_replaceable


def put_in_place(
    part: Path, target: Path, overwrite: bool, names: str | None = None, kept: Collection[str] = ()
) -> None:
    """Rename the finished `part`, a file or a folder of frames on the same disk, to `target`, without a gap.

    Without `overwrite` nothing that appeared at `target` meanwhile is replaced. names, kept: as in `check_target`.
    Raises OutputError; `part` then stays.
    """
    check_replaceable(target, overwrite, names, kept)
    try:
        if part.is_dir():
            _place_folder(part, target)
        elif overwrite:
            part.replace(target)
        else:
            _place_new_file(part, target)
    except FileExistsError as error:
        raise OutputError(
            f"{target}: appeared in the meantime and is not replaced; choose another output, or --overwrite"
        ) from error
    except OSError as error:
        if isinstance(error, PermissionError) and os.name == "nt" and target.exists():
            raise OutputError(f"{target}: {IN_USE}") from error
        raise OutputError(f"{target}: cannot be put in place ({error})") from error


def _place_new_file(part: Path, target: Path) -> None:
    """Give `part` the name `target` unless that exists. Raises FileExistsError, OSError."""
    try:
        os.link(part, target)  # unlike a rename it fails where something stands
    except FileExistsError:
        raise
    except OSError:  # a file system without hard links: claim the name first
        os.close(os.open(target, os.O_CREAT | os.O_EXCL | os.O_WRONLY, 0o666))
        try:
            part.replace(target)
        except OSError:
            target.unlink()  # or the empty file would block the next run
            raise
    else:
        with suppress(OSError):  # the result is in place
            part.unlink()


def _place_folder(part: Path, target: Path) -> None:
    """Give the folder `part` the name `target`; a folder of our frames there is moved aside first and then removed.

    Raises FileExistsError, OSError.
    """
    sync_folder(part)
    aside = name_part(target)
    try:
        if target.exists():  # checked to hold nothing but our frames
            target.rename(aside)
        _rename_folder(part, target)
    finally:
        if aside.exists() and not target.exists():
            aside.rename(target)
    shutil.rmtree(aside, ignore_errors=True)


def _rename_folder(part: Path, target: Path) -> None:
    """Give a folder a free name, on the disk when this returns. Raises OSError; it then has its former name."""
    if os.path.lexists(target):
        raise FileExistsError(str(target))
    part.rename(target)
    try:
        sync_folder(target.parent)
    except OSError:
        target.rename(part)
        raise
