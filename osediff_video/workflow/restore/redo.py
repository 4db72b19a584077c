"""Build and read the `restore` command that makes one result again."""

from collections.abc import Callable, Sequence
from contextlib import suppress
from os.path import relpath
from pathlib import Path

from osediff_video.workflow.batch.restore_item import RestoreItem
from osediff_video.workflow.restore.matching import find_root
from osediff_video.workflow.restore.records import Record

# Records store the command, so the order of its words is fixed.
SOURCE = 2
OUTPUT = 4
ROOT = 6


def build_redo(item: RestoreItem, output: Path, options: Sequence[str]) -> tuple[str, ...]:
    """Return the command for one source. output: the output folder, or a result in it."""
    words = ["osediff-video", "restore", str(item.source), "-o", str(output)]
    root = find_root(item)
    if root != item.source.parent:
        words += ["--root", str(root)]
    return *words, *options, "--overwrite"


def has_root(redo: Sequence[str]) -> bool:
    return len(redo) > ROOT and redo[ROOT - 1] == "--root"


def list_options(redo: Sequence[str]) -> list[str]:
    """Return the words between the paths of a command and its `--overwrite`."""
    last_path = ROOT if has_root(redo) else OUTPUT
    return list(redo[last_path + 1 : -1])


def convert_paths(redo: Sequence[str], convert: Callable[[str], str]) -> tuple[str, ...]:
    """Return a command with its source, output and root converted."""
    places = (SOURCE, OUTPUT, ROOT) if has_root(redo) else (SOURCE, OUTPUT)
    return tuple(convert(word) if place in places else word for place, word in enumerate(redo))


def make_relative(path: str, folder: Path) -> str:
    """Return a path as a command in a folder takes it."""
    with suppress(ValueError, OSError):  # another drive, or the current folder is gone
        return protect_path(relpath(path, folder))
    return path


def protect_path(path: str) -> str:
    """Return a relative path so that it is not taken as an option or a home folder."""
    return f"./{path}" if path.startswith(("-", "~")) else path


def aim_at_result(record: Record) -> tuple[str, ...]:
    """Return a record's command with the result as its output, since a source may have several."""
    if len(record.redo) <= OUTPUT:  # of release 0.8.0
        return ()
    return *record.redo[:OUTPUT], protect_path(record.target), *record.redo[OUTPUT + 1 :]
