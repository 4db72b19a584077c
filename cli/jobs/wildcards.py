"""Expand wildcards in file names, for which brackets are more often characters than patterns."""

import glob
import os
import re
from collections.abc import Iterator, Sequence
from pathlib import Path


def matching(pattern: str) -> list[Path]:
    """Return the paths that match, sorted.

    Brackets are first read as characters, as in `*[1080p].mkv`. Only if nothing matches are those outside existing
    folders read as sets, as in `clip[12].mp4`.
    """
    path = Path(pattern)
    folder = next((parent for parent in path.parents if os.path.isdir(parent)), Path(path.anchor))  # noqa: PTH112
    rest = str(path.relative_to(folder))
    # a set of one character is no pattern that anybody means
    for reading in (rest.replace("[", "[[]"), re.sub(r"\[(?=[^][]\])", "[[]", rest)):
        if names := glob.glob(reading, root_dir=folder, recursive=True):  # noqa: PTH207 - skips hidden files
            return sorted(folder / name for name in names)
    return []


def windows_arguments(arguments: Sequence[str]) -> Iterator[str]:
    """Yield the arguments with wildcards and a leading variable expanded, which the shells of Windows leave to us.

    Click's own expansion would read `clip [1].mp4` as a pattern, and `%` and `$` in any name as variables. No Windows
    name contains `*`, `?` or `"`, so nothing here changes the name of a file.
    """
    for argument in arguments:
        if argument.count('"') == 1 and argument.endswith('"'):  # "my folder\" arrives with its quote escaped
            argument = f"{argument[:-1]}\\"
        variable = re.match(r"(%\w+%|\$\w+|\$\{\w+\}|~)(?=[\\/]|$)", argument)
        if variable and not Path(variable[0]).exists():
            argument = os.path.expanduser(os.path.expandvars(variable[0])) + argument[variable.end() :]  # noqa: PTH111
        matches = matching(argument) if "*" in argument or "?" in argument else []
        yield from [str(path) for path in matches] or [argument]
