"""Keep a command running when its terminal closes, or cannot show a character."""

import errno
import io
import os
import stat
import sys
from contextlib import suppress
from typing import Any, TextIO

HANGUP = (errno.EIO, errno.ENXIO)
"""What writing to a closed terminal gives."""


class Output(io.FileIO):
    """Write to standard output until its terminal closes. A failing file or pipe stays an error: it holds results."""

    def __init__(self, descriptor: int) -> None:
        super().__init__(descriptor, "w", closefd=False)
        self.is_device = stat.S_ISCHR(os.fstat(descriptor).st_mode)  # a closed terminal is no longer a tty

    def write(self, data: Any) -> int:
        try:
            return super().write(data)
        except OSError as error:
            if not (self.is_device and error.errno in HANGUP):
                raise
        discard(self.fileno())
        return len(data)


class Messages(Output):
    """Write to standard error, and drop what it does not take, as with a closed pipe or a log on a full disk."""

    def write(self, data: Any) -> int:
        with suppress(OSError):
            return super().write(data)
        return len(data)


def discard(descriptor: int) -> None:
    """Send all further output to the null device, also that of libraries and child processes."""
    null = os.open(os.devnull, os.O_WRONLY)
    os.dup2(null, descriptor)
    os.close(null)


def protect_streams() -> None:
    """Replace the standard streams, unless a program around us has its own."""
    if sys.stdout is sys.__stdout__:
        sys.stdout = reopen(sys.stdout, Output)
    if sys.stderr is sys.__stderr__:
        sys.stderr = reopen(sys.stderr, Messages)


def reopen(stream: TextIO | None, kind: type[Output]) -> TextIO | None:
    if not isinstance(stream, io.TextIOWrapper):  # None without a terminal
        return stream
    if not isinstance(getattr(stream.buffer, "raw", stream.buffer), io.FileIO):  # a Windows console takes all Unicode
        return stream
    stream.flush()
    by_line = stream.line_buffering or stream.write_through
    buffer = io.BufferedWriter(kind(stream.fileno()))
    return io.TextIOWrapper(buffer, stream.encoding, "backslashreplace", line_buffering=by_line)
