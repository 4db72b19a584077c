"""Feed FFmpeg from a file whose read errors we see. Its Matroska demuxer skips a failed read like damage, silently."""

import errno
import os
from collections.abc import Callable, Generator
from functools import partial
from pathlib import Path
from typing import Any

from image_core.storage.reading import WRONG_OFFSET, InputFile, describe_failure, retry_read
from osediff_video.media.demuxing.programme import Programme
from osediff_video.media.demuxing.programme_view import ProgrammeView

Server = Generator[Any, Any]


class Feed:
    """Be the file object for `av.open`. After a failure it ends, and `check` raises what happened. Raises OSError.

    PyAV loses a KeyboardInterrupt from a callback, and goes on with wrong data. A Python function can be interrupted
    before its first `try`, so no callback is one: `read` and `seek` resume generators inside a `try`.
    """

    def __init__(self, path: Path, name: str, programme: Programme | None = None, window: range | None = None) -> None:
        """Open a file. programme: of a transport stream. window: the bytes of it that are read; None is all."""
        self.name = name  # FFmpeg recognises some formats by their suffix
        self.programme = programme
        file = retry_read(path, lambda: InputFile(path))
        self.view = None
        if programme and programme.needs_view:
            self.view = ProgrammeView(file, programme, window or range(os.fstat(file.fileno()).st_size))
        self.file = self.view or file
        self.failure: BaseException | None = None
        self.reads = self.serve(self.file.read, after_failure=b"")
        self.seeks = self.serve(lambda request: self.try_seek(*request.args), after_failure=-errno.EIO)
        next(self.reads)
        next(self.seeks)
        self.read = self.reads.send
        self.seek = build_callback(self.seeks)
        self.tell = self.file.tell

    def serve(self, operation: Callable[[Any], object], after_failure: object) -> Server:
        """Answer each request with the result of `operation`."""
        try:
            answer = None
            while self.failure is None:
                request = yield answer
                answer = operation(request)
        except GeneratorExit:
            return
        except BaseException as error:  # raised by `check`
            self.failure = error
        while True:
            yield after_failure

    def try_seek(self, offset: int, whence: int) -> int:
        """Return the new position, or FFmpeg's error code for a damaged offset, after which demuxers go on."""
        try:
            return self.file.seek(offset, whence)
        except OSError as error:
            if error.errno in WRONG_OFFSET:
                return -errno.EINVAL
            raise describe_failure(self.file.path, error) from error

    def check(self) -> None:
        """Raise the ReadError or the interrupt that has ended the data early, if any."""
        if self.failure is not None:
            raise self.failure

    def release(self) -> None:
        """Close the file, and raise as `check`."""
        self.reads.close()
        self.seeks.close()
        self.file.close()
        self.check()


def build_callback(server: Server) -> Callable[..., object]:
    """Return a callback of several arguments that runs no Python code outside `server`, which answers an integer.

    `send` takes only one argument. So a call just stores them in a request, as `args`, with the built-in constructor of
    exceptions. PyAV converts the request to an integer, which calls `server.send(request)`.
    """
    send_request = property(partial(partial, server.send))
    return type("Request", (Exception,), {"__index__": send_request, "__int__": send_request})
