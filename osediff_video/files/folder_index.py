"""Look up the names in a folder, which is listed once and again only when it has changed."""

import os
import time
from bisect import bisect_left
from contextlib import suppress
from functools import cached_property, lru_cache
from pathlib import Path

from osediff_video.files.target import fold_name

CLOCK_TICK_NS = 20_000_000
"""A folder that changes twice within this time may keep its date."""


class FolderIndex:
    """Hold the entries of a folder. A look-up ignores letter case, and takes no longer in a large folder."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.names: dict[str, list[str]] = {}
        with suppress(OSError):  # it may be missing, or be entered but not listed
            for name in os.listdir(folder):  # noqa: PTH208 - much faster
                self.names.setdefault(fold_name(name), []).append(name)

    def list_named(self, name: str) -> list[Path]:
        return [self.folder / found for found in sorted(self.names.get(fold_name(name), ()))]

    def list_beginning(self, start: str) -> list[Path]:
        start = fold_name(start)
        first = bisect_left(self._sorted, start)
        end = bisect_left(self._sorted, True, first, key=lambda name: not name.startswith(start))
        return [path for name in self._sorted[first:end] for path in self.list_named(name)]

    def list_namesakes(self, name: str) -> list[Path]:
        """Return the entries that a name continues with a dot: a.avi and a.b.mp4 for a.b.srt, a.mov for a.mov.srt."""
        name = fold_name(name)
        bases = [name[:at] for at, letter in enumerate(name) if letter == "."]
        found = {whole for base in bases for whole in (base, *self._by_stem.get(base, ()))}
        return [path for whole in sorted(found) for path in self.list_named(whole)]

    @cached_property
    def visible(self) -> list[Path]:
        return [path for path in self.list_beginning("") if not path.name.startswith(".")]

    @cached_property
    def _sorted(self) -> list[str]:
        return sorted(self.names)

    @cached_property
    def _by_stem(self) -> dict[str, list[str]]:
        names: dict[str, list[str]] = {}
        for name in self.names:
            names.setdefault(name.rpartition(".")[0], []).append(name)
        return names


def index_folder(folder: Path) -> FolderIndex:
    """Return the index of a folder as it is now; an empty one if it cannot be listed."""
    try:
        status = folder.stat()
    except OSError:
        return FolderIndex(folder)
    if abs(time.time_ns() - status.st_mtime_ns) < CLOCK_TICK_NS:
        return FolderIndex(folder)
    stamp = status.st_dev, status.st_ino, status.st_mtime_ns, status.st_ctime_ns
    latest = get_latest(folder)
    if (index := latest.get(stamp)) is None:
        latest.clear()
        index = latest[stamp] = FolderIndex(folder)
    return index


@lru_cache(256)  # a video may have a folder of subtitles for each language
def get_latest(folder: Path) -> dict[tuple[int, ...], FolderIndex]:  # noqa: ARG001 - the key
    """Return the place of a folder's latest index, so that its earlier ones take no memory."""
    return {}
