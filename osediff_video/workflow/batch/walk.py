"""Walk a folder tree for the files that a user keeps there. Imports only the standard library."""

import os
import stat
from collections.abc import Iterator
from pathlib import Path
from typing import Literal, NamedTuple

from osediff_video.files.disc_images import disc_advice
from osediff_video.files.target import find_result_stem
from osediff_video.sources.kinds import Kind, kind_of, list_visible

DISC_IMAGES = (".iso", ".img")
JUNCTION = 0xA0000003  # IO_REPARSE_TAG_MOUNT_POINT


class Found(NamedTuple):
    """Describe one file, or a folder that is not entered. reason: why it is skipped, or cannot be read."""

    path: Path
    kind: Kind | Literal["disc", "skipped", "failed"]
    reason: str = ""


def walk(path: Path, output: Path | None = None, *, enters_discs: bool = False) -> Iterator[Found]:
    """Yield a file, or the files below a folder. The path itself counts even if it is a link or a recycle bin.

    output: the folder of the results, which is not entered.
    """
    try:
        path.stat()  # reports a missing file, a dead link or a loop of links
        may_be_disc = path.suffix.lower() in DISC_IMAGES or (path.is_dir() and not enters_discs)
        if may_be_disc and (advice := disc_advice(path)):
            yield Found(path, "disc", advice)
        elif not path.is_dir():
            yield Found(path, kind_of(path) if path.is_file() else "other")
        else:
            for inner in list_visible(path):
                if reason := find_reason_to_skip(inner, output):
                    yield Found(inner, "skipped", reason)
                else:
                    yield from walk(inner, output, enters_discs=enters_discs)
    except OSError as error:
        yield Found(path, "failed", error.strerror or str(error))


def find_reason_to_skip(path: Path, output: Path | None) -> str | None:
    if stem := find_result_stem(path):
        from osediff_video.job.companions.finding import is_beside_result  # imports PyAV

        return "written beside a result of this program" if is_beside_result(stem) else None
    if not os.path.isdir(path):  # noqa: PTH112 - pathlib raises where it has no permission
        return None
    if output is not None and output.exists() and path.samefile(output):
        return "the output folder"
    status = path.lstat()
    if stat.S_ISLNK(status.st_mode) or getattr(status, "st_reparse_tag", 0) == JUNCTION:
        return "a link to a folder; name it to include it"
    return None
