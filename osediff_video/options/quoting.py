"""Quote a command so that it can be pasted into a shell."""

import os
import re
import shlex
import unicodedata
from collections.abc import Sequence
from pathlib import PurePath

JOINERS = {"\u200c", "\u200d"}
"""Names in Persian, and faces of several people, need them."""


def is_harmless(sign: str) -> bool:
    """Tell whether a sign only shows itself."""
    # control, format, surrogate, line and paragraph separators
    return sign in JOINERS or unicodedata.category(sign) not in ("Cc", "Cf", "Cs", "Zl", "Zp")


def quote_argument(argument: str) -> str:
    """Quote for a POSIX shell, as $'...' with octal bytes if a character cannot be printed."""
    if all(map(is_harmless, argument)):
        has_only_apostrophes = "'" in argument and not set(argument) & set('"$`\\!')
        return f'"{argument}"' if has_only_apostrophes else shlex.quote(argument)
    escaped = ""
    for character in argument:
        if is_harmless(character) and character not in "\\'!":
            escaped += character
        else:
            escaped += "".join(f"\\{byte:03o}" for byte in os.fsencode(character))
    return f"$'{escaped}'"


def quote_for_windows(argument: str) -> str:
    """Quote for cmd and PowerShell, which also read the & and ( that `list2cmdline` leaves bare."""
    if re.fullmatch(r"[\w+=:./\\-]+", argument):
        return argument
    escaped = re.sub(r'(\\*)"', r'\1\1\\"', argument)
    return '"' + re.sub(r"(\\+)\Z", r"\1\1", escaped) + '"'


def join_arguments(arguments: Sequence[str]) -> str:
    """Quote arguments for the platform's shell."""
    return " ".join(map(quote_for_windows if os.name == "nt" else quote_argument, arguments))


def hide_folders(argument: str) -> str:
    """Return a path that is absolute or leads upwards with a placeholder for its folders, and any other word as is."""
    path = PurePath(argument)
    return f"PATH_TO/{path.name}" if path.is_absolute() or path.parts[:1] == ("..",) else argument
