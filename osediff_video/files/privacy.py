"""Keep the result of a private source private, where the user has not named its place. Only POSIX has the modes."""

import os
from contextlib import suppress
from itertools import takewhile
from pathlib import Path

from osediff_video.files.suffixes import split_pattern

GROUP_AND_OTHERS = 0o077


def is_owner_only(path: Path) -> bool:
    """Return whether a file or a folder exists and grants nothing to group and others."""
    with suppress(OSError):
        return os.name == "posix" and not path.stat().st_mode & GROUP_AND_OTHERS
    return False


def is_private(source: Path, target: Path) -> bool:
    """Return whether others are kept from a source by something that would not keep them from its result."""
    place = split_pattern(source)[0].resolve()
    shared = set(target.resolve().parents)
    if any(map(is_owner_only, takewhile(lambda path: path not in shared, (place, *place.parents)))):
        return True
    with suppress(OSError):  # it is no folder
        return place not in shared and any(place.iterdir()) and all(map(is_owner_only, place.iterdir()))
    return False


def make_private(path: Path) -> None:
    """Take all rights from group and others, also of what a folder holds."""
    for entry in (path, *(path.iterdir() if path.is_dir() else ())):
        with suppress(OSError):  # many shares have no permissions
            entry.chmod(entry.stat().st_mode & 0o7777 & ~GROUP_AND_OTHERS)


def match_privacy(path: Path, result: Path) -> None:
    """Make a file private if the result that it belongs to is."""
    if is_owner_only(result):
        make_private(path)
