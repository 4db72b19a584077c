"""Build and read the `restore` command that makes one result again."""

from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from os.path import relpath
from pathlib import Path

from osediff_video.options.quoting import hide_folders
from osediff_video.workflow.batch.restore_item import RestoreItem
from osediff_video.workflow.restore.matching import find_root

# The places of the paths in the command
SOURCE = 2
OUTPUT = 4
ROOT = 6

ORIGINALS = "ORIGINALS"
"""Stands in the report for the folder that was named, whose place the output folder must not tell."""


def build_command(source: str, output: str, root: str | None, options: Iterable[str]) -> tuple[str, ...]:
    """Return the command for one source. output: the output folder, or a result in it."""
    with_root = ["--root", root] if root else []
    return "osediff-video", "restore", source, "-o", output, *with_root, *options, "--overwrite"


def build_redo(item: RestoreItem, output: Path, options: Sequence[str]) -> tuple[str, ...]:
    root = find_root(item)
    return build_command(str(item.source), str(output), None if root == item.source.parent else str(root), options)


def has_root(redo: Sequence[str]) -> bool:
    return len(redo) > ROOT and redo[ROOT - 1] == "--root"


def list_options(redo: Sequence[str]) -> list[str]:
    """Return the words between the paths of a command and its `--overwrite`."""
    last_path = ROOT if has_root(redo) else OUTPUT
    return list(redo[last_path + 1 : -1])


def group_words(words: Iterable[str]) -> dict[str, list[str]]:
    """Return the words of each option, by its flag."""
    options: dict[str, list[str]] = {}
    flag = ""
    for word in words:
        if word.startswith("--"):
            flag = read_flag(word)
        options.setdefault(flag, []).append(word)
    return options


def read_flag(word: str) -> str:
    """Return "--despot" for "--no-despot", and "--device" for "--device=cpu"."""
    return word.partition("=")[0].replace("--no-", "--", 1)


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


def build_report_command(source_path: str, target: str, options: Sequence[str]) -> tuple[str, ...]:
    """Return the command for one source, for use in the output folder. source_path: below `ORIGINALS`."""
    root = ORIGINALS if "/" in source_path else None
    return build_command(f"{ORIGINALS}/{source_path}", protect_path(target), root, map(hide_folders, options))
