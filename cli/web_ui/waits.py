"""Tell a browser tab how far its long request is, such as the opening of a large folder."""

from collections.abc import Callable, Iterator
from contextlib import contextmanager


class Waits:
    """Hold the latest line of progress of each tab."""

    def __init__(self) -> None:
        self.lines: dict[str, str] = {}

    @contextmanager
    def reporting(self, client: str) -> Iterator[Callable[[str], None]]:
        def report(line: str) -> None:
            self.lines[client] = line

        try:
            yield report
        finally:
            self.lines.pop(client, None)

    def describe(self, client: str) -> str:
        return self.lines.get(client, "")
