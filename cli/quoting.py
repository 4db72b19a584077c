"""Quote a command so that it can be pasted into a shell."""

import os
import shlex
from collections.abc import Sequence

from cli.printing import is_harmless


def quote_argument(argument: str) -> str:
    """Quote for a POSIX shell, as $'...' with octal bytes if a character cannot be printed."""
    if all(map(is_harmless, argument)):
        return shlex.quote(argument)
    escaped = ""
    for character in argument:
        if is_harmless(character) and character not in "\\'!":
            escaped += character
        else:
            escaped += "".join(f"\\{byte:03o}" for byte in os.fsencode(character))
    return f"$'{escaped}'"


def join_arguments(arguments: Sequence[str]) -> str:
    """Quote arguments for the platform's shell."""
    if os.name != "nt":
        return " ".join(map(quote_argument, arguments))

    from subprocess import list2cmdline

    return list2cmdline(arguments)
