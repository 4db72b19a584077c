"""Run a user's command when a result is done, with its path as the last argument, never through a shell."""

import os
import re
import shlex
import shutil
import subprocess
from pathlib import Path

from image_core.errors import OutputError

STANDARD_ERROR = 2
"""Where the command's output goes: standard output may carry events or a video."""

WINDOWS_WORD = re.compile(r"""'([^']*)'(?!\S)|((?:"[^"]*"|[^\s"])+)""")
WINDOWS_PROGRAMS = (".exe", ".com", ".bat", ".cmd")


def command_words(command: str) -> list[str]:
    """Return the words of a command, quoted as in a shell. Raises OutputError if there is no such program."""
    try:
        # a program whose path has spaces arrives without the quotes that it was typed with
        words = [command] if shutil.which(command) else (windows_words if os.name == "nt" else shlex.split)(command)
    except ValueError as error:
        raise OutputError(f"--on-done {command}: cannot be split into words ({error})") from error
    if not words or (program := shutil.which(words[0])) is None:
        name = words[0] if words else "''"
        raise OutputError(
            f"--on-done: there is no program {name}; expected a program on the path, or its file (quoted if it has "
            "spaces; a script after its interpreter)"
        )
    if os.name != "nt":
        return words
    if not program.lower().endswith(WINDOWS_PROGRAMS):
        raise OutputError(f"--on-done: Windows cannot start {words[0]} by itself; name its interpreter before it")
    return [os.path.normpath(program), *words[1:]]  # Windows itself finds no batch file without its extension


def windows_words(command: str) -> list[str]:
    """Split a command in which backslashes and apostrophes within words are characters. Raises ValueError."""
    if WINDOWS_WORD.sub("", command).strip():
        raise ValueError("No closing quotation")
    return [single or other.replace('"', "") for single, other in WINDOWS_WORD.findall(command)]


def choose_output() -> int:
    """Return standard error, unless its terminal has closed: the command would fail at its first message."""
    try:
        os.write(STANDARD_ERROR, b"")
    except OSError:
        return subprocess.DEVNULL
    return STANDARD_ERROR


def run_on_done(words: list[str], result: Path) -> None:
    """Run a command with the absolute path of a result as its last argument, and wait for it.

    Raises OutputError where it fails; the result stays.
    """
    path = str(result.absolute())
    # always quoted: a batch file would take the & of Tom&Jerry.mp4 for the start of another command
    command = f'{subprocess.list2cmdline(words)} "{path}"' if os.name == "nt" else [*words, path]
    output = choose_output()
    try:
        done = subprocess.run(command, stdin=subprocess.DEVNULL, stdout=output, stderr=output)
    except OSError as error:
        raise OutputError(f"{result}: is done, but {words[0]} cannot be run ({error})") from error
    if done.returncode:
        raise OutputError(f"{result}: is done, but {words[0]} ended with code {done.returncode}")
