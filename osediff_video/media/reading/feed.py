"""Feed FFmpeg from a file whose read errors we see. Its Matroska demuxer skips a failed read like damage, silently."""

from collections.abc import Generator
from pathlib import Path

from image_core.storage.reading import InputFile, retry_read


class Feed:
    """Be the file object for `av.open`. After a failure it ends, and `check` raises what happened. Raises OSError.

    PyAV loses a KeyboardInterrupt from a callback, and goes on with wrong data. A Python function can be interrupted
    before its first `try`, so `read` resumes a generator inside one, and `seek` and `tell` are built-in methods.
    """

    def __init__(self, path: Path, name: str) -> None:
        self.name = name  # FFmpeg recognises some formats by their suffix
        self.file = retry_read(path, lambda: InputFile(path))
        self.failure: BaseException | None = None
        self.reads = self.serve_reads()
        next(self.reads)
        self.read = self.reads.send
        self.seek = self.file.seek
        self.tell = self.file.tell

    def serve_reads(self) -> Generator[bytes, int, None]:
        try:
            data = b""
            while True:
                size = yield data
                data = self.file.read(size)
        except GeneratorExit:
            return
        except BaseException as error:  # raised by `check`
            self.failure = error
        while True:
            yield b""

    def check(self) -> None:
        """Raise the ReadError or the interrupt that has ended the data early, if any."""
        if self.failure is not None:
            raise self.failure

    def release(self) -> None:
        """Close the file, and raise as `check`."""
        self.reads.close()
        self.file.close()
        self.check()
