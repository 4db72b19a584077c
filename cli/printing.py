"""Print messages and progress, with text made harmless for the terminal.

Names of files and models come from anywhere: they must not steer it or forge a line.
"""

import os
import re
import sys
from contextlib import suppress

import click
from click.core import ParameterSource

from osediff_video.options.quoting import is_harmless


def printable(text: str) -> str:
    r"""Return `text` on one line, with control signs, line ends and marks of direction as escapes such as \x1b."""
    return "".join(sign if is_harmless(sign) else sign.encode("unicode_escape").decode() for sign in text)


def write(line: object) -> None:
    """Write a line of results to standard output."""
    click.echo(printable(str(line)))


def named_as_given(message: str) -> str:
    """Return a message about an option with the preset's name in place of the flag, where the preset set it."""
    current = click.get_current_context(silent=True)
    if current is None or "preset" not in current.meta:
        return message
    preset, ctx = current.meta["preset"]
    for option in ctx.command.params:
        if ctx.get_parameter_source(option.name) == ParameterSource.DEFAULT_MAP:
            flag, key = option.opts[-1], "option" if option.name == "encoder_options" else option.name
            subject = re.search(rf"(?:^|(?<=: )){flag}(?= \S+(:| is ))", message)
            if subject:
                return f"{message[: subject.start()]}preset {preset}, {key}{message[subject.end() :]}"
    return message


def say(sentence: str) -> None:
    """Write a sentence to standard error."""
    if has_terminal():
        show_progress("")  # else the end of a longer progress line would stay
    write_stderr(printable(named_as_given(sentence.strip())) + "\n")


def show_progress(line: str) -> None:
    """Write a line of progress; on a terminal over the last one, cutting the name rather than the numbers."""
    if not has_terminal():
        write_stderr(line + "\n")
        return
    width = 79
    with suppress(OSError):  # on Windows NUL passes for a terminal
        width = (os.get_terminal_size(sys.stderr.fileno()).columns or 80) - 1
    line = line if len(line) <= width else line.rpartition(": ")[2][:width]
    write_stderr(f"{line:{width}}\r")


def has_terminal() -> bool:
    """Return whether standard error is open and a terminal."""
    return sys.stderr is not None and sys.stderr.isatty()


def write_stderr(text: str) -> None:
    click.echo(text, nl=False, err=True)


def message_of(error: BaseException) -> str:
    """Return an error's message and, each on a line of its own, its notes."""
    notes = (f"\n  {printable(note)}" for note in getattr(error, "__notes__", ()))
    return printable(named_as_given(str(error))) + "".join(notes)
