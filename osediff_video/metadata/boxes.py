"""Parse and pack the boxes of MP4 and QuickTime files (ISO 14496-12, 4.2)."""

import io
from collections.abc import Iterable, Iterator
from typing import BinaryIO, NamedTuple


class Box(NamedTuple):
    kind: bytes
    content: bytes


class Place(NamedTuple):
    """Locate a box in a file."""

    kind: bytes
    start: int
    content_start: int
    end: int

    def read(self, file: BinaryIO) -> Box:
        file.seek(self.content_start)
        return Box(self.kind, file.read(self.end - self.content_start))


def locate_boxes(file: BinaryIO) -> Iterator[Place]:
    """Yield the top-level boxes, up to the first that is cut off or malformed."""
    total = file.seek(0, io.SEEK_END)
    start = 0
    while start + 8 <= total:
        file.seek(start)
        head = file.read(16)
        size = int.from_bytes(head[:4]) or total - start
        content_start = start + 8
        if size == 1:
            size = int.from_bytes(head[8:])
            content_start += 8
        if not content_start <= start + size <= total or not any(head[4:8]):
            return
        yield Place(head[4:8], start, content_start, start + size)
        start += size


def parse_boxes(data: bytes) -> list[Box]:
    file = io.BytesIO(data)
    return [place.read(file) for place in locate_boxes(file)]


def pack_boxes(boxes: Iterable[Box]) -> bytes:
    return b"".join((len(content) + 8).to_bytes(4) + kind + content for kind, content in boxes)


def find_box(boxes: Iterable[Box], kind: bytes) -> bytes:
    """Return the content of the first box of a kind; nothing if there is none."""
    return next((box.content for box in boxes if box.kind == kind), b"")


def parse_meta(content: bytes) -> list[Box]:
    """Return the children of a `meta` box, which begins with a version in MP4, but not in QuickTime."""
    return parse_boxes(content.removeprefix(bytes(4)))
