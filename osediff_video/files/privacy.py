"""Find what keeps others from a source, so that it keeps them from its result too. Only POSIX has the modes."""

import os
import stat
from contextlib import suppress
from itertools import takewhile
from pathlib import Path

from osediff_video.files.suffixes import split_pattern


def is_closed(path: Path) -> bool:
    """Return whether a file or a folder exists, and not everybody may read it."""
    with suppress(OSError):
        return os.name == "posix" and not path.stat().st_mode & stat.S_IROTH
    return False


def find_guards(source: Path, target: Path) -> list[Path]:
    """Return the files and folders that keep others from a source but not from a target, for `restrict`."""
    place = Path(os.path.realpath(split_pattern(source)[0]))  # unlike resolve, it accepts a loop of links
    shared = set(Path(os.path.realpath(target)).parents)
    guards = list(filter(is_closed, takewhile(lambda path: path not in shared, (place, *place.parents))))
    with suppress(OSError, ValueError):  # it is no folder, or an empty one
        if place not in shared and all(map(is_closed, place.iterdir())):
            guards.append(min(place.iterdir()))
    return guards


def is_private(source: Path, target: Path) -> bool:
    """Return whether others are kept from a source by something that would not keep them from its result."""
    return bool(find_guards(source, target))
