"""Put the suggestions of a `restore` plan into few and short commands."""

from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from osediff_video.options.quoting import join_arguments
from osediff_video.workflow.restore import redo
from osediff_video.workflow.restore.matching import find_root
from osediff_video.workflow.restore.suggestions import list_downloads

if TYPE_CHECKING:
    from osediff_video import RestoreItem

MOST_SOURCES = 20  # in one command; cmd takes 8,191 characters


class Hint(NamedTuple):
    """Hold what files must share to be redone by one command."""

    option: str
    reason: str
    output: str
    root: Path
    given: tuple[str, ...]  # with the corrections that each file has of its own


def format_hints(items: Sequence["RestoreItem"]) -> Iterator[str]:
    """Yield the lines of each reason, and of the commands for its files."""
    groups: dict[Hint, list[RestoreItem]] = {}
    for item in items:
        for option, reason in item.suggestions:
            hint = Hint(option, reason, item.redo[redo.OUTPUT], find_root(item), tuple(redo.list_options(item.redo)))
            groups.setdefault(hint, []).append(item)
    reason = ""
    for hint in sorted(groups):
        if hint.reason != reason:
            reason = hint.reason
            yield f"{reason[0].upper()}{reason[1:]}; try:"
            yield from (f"    {join_arguments(words)}" for words in list_downloads(hint.option))
        for first in range(0, len(groups[hint]), MOST_SOURCES):
            command = merge_commands(groups[hint][first : first + MOST_SOURCES])
            yield f"    {join_arguments([*command, *hint.option.split()])}"


def merge_commands(items: Sequence["RestoreItem"]) -> list[str]:
    """Return one command for files with the same root."""
    longest = max((item.redo for item in items), key=len)  # with --root, if any file needs it
    words = list(shorten_command(longest))
    words[redo.SOURCE : redo.SOURCE + 1] = [shorten_path(str(item.source)) for item in items]
    return words


def shorten_command(words: Sequence[str]) -> tuple[str, ...]:
    return redo.convert_paths(words, shorten_path)


def shorten_path(path: str) -> str:
    """Return a path relative to the current folder if that is shorter."""
    return min(path, redo.make_relative(path, Path()), key=len)
