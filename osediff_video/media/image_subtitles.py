"""Move image subtitles into a cropped picture: players stretch their canvas over the frame, so it is cropped too.

A subtitle keeps its place in the picture; one that lay in a bar is pushed inside. Each mover maps the bytes of a
packet to new ones, and raises IndexError, ValueError or struct.error for a damaged one.
"""

import re
import struct
from collections.abc import Callable, Iterator
from typing import Protocol

from osediff_video.media.dvd_subtitles import moved_picture
from osediff_video.types import Window

Box = tuple[int, ...]
"""Left, top, width and height."""


class Mover(Protocol):
    """Rewrite the packets of one stream. header: its new extradata."""

    header: bytes

    def __call__(self, data: bytes) -> bytes: ...


def shift_into(window: Window, *boxes: Box) -> tuple[int, int]:
    """Return the offset that takes boxes of the whole canvas into the window, with a small margin where pushed."""
    shifts = []
    for axis, (origin, size) in enumerate(zip((window.margins.left, window.margins.top), window.size, strict=True)):
        begin, end = min(box[axis] for box in boxes), max(box[axis] + box[axis + 2] for box in boxes)
        margin = max(0, min(size // 40, (size - end + begin) // 2))
        is_inside = origin <= begin and end <= origin + size
        shifts.append(-origin if is_inside else max(margin, min(begin - origin, size - margin - end + begin)) - begin)
    return shifts[0], shifts[1]


class DvdMover:
    """Move the subpictures of a DVD, whose canvas is named in the stream's header."""

    def __init__(self, window: Window, header: bytes) -> None:
        size = re.search(rb"^size: *([1-9]\d*)x([1-9]\d*)", header, re.MULTILINE)
        self.window = window.on(int(size[1]), int(size[2])) if size else window
        self.header = header.replace(size[0], b"size: %dx%d" % self.window.size) if size else header

    def __call__(self, data: bytes) -> bytes:
        return moved_picture(data, lambda box: shift_into(self.window, box), self.window.size)


class PgsMover:
    """Move the windows of Blu-ray subtitles, and the objects in them. A packet is a display set, or one segment."""

    COMPOSITION, WINDOWS = 0x16, 0x17

    def __init__(self, window: Window, header: bytes) -> None:
        self.picture, self.window, self.header = window, window, header
        self.shifts: dict[int, tuple[int, int]] = {}
        self.held = b""

    def __call__(self, data: bytes) -> bytes:
        result = bytearray(self.held + data)
        found = list(segments(result, 0, 1))
        # a composition precedes the windows that say how far it moves
        self.held = bytes(result) if found[-1][0] == self.COMPOSITION else b""
        if self.held:
            return b""
        compositions = [at for kind, at, _ in found if kind == self.COMPOSITION]
        for at in compositions:
            self.window = self.picture.on(*struct.unpack_from(">HH", result, at))
            struct.pack_into(">HH", result, at, *self.window.size)
        for at in (at for kind, at, _ in found if kind == self.WINDOWS):
            for entry in range(at + 1, at + 1 + 9 * result[at], 9):
                self.shifts[result[entry]] = shift_into(self.window, struct.unpack_from(">4H", result, entry + 1))
                add_to(result, entry + 1, self.shifts[result[entry]])
        for at in compositions:
            entry, plain = at + 11, (-self.window.margins.left, -self.window.margins.top)
            for _ in range(result[at + 10]):
                add_to(result, entry + 4, self.shifts.get(result[entry + 2], plain))
                entry += 16 if result[entry + 3] & 0x80 else 8
        return bytes(result)


class DvbMover:
    """Move the regions of broadcast subtitles, and define the display that they lie on (ETSI EN 300 743, 7.2)."""

    PAGE, REGION, DISPLAY = 0x10, 0x11, 0x14

    def __init__(self, window: Window, header: bytes) -> None:
        self.picture, self.window, self.header = window, window.on(720, 576), header
        self.sizes: dict[int, tuple[int, int]] = {}

    def __call__(self, data: bytes) -> bytes:
        result, left, top = bytearray(data), 0, 0
        found = list(segments(result, 1, 4))
        for kind, at, _ in found:
            if kind == self.DISPLAY:
                self.window = self.picture.on(*(last + 1 for last in struct.unpack_from(">HH", result, at + 1)))
                left, _, top = struct.unpack_from(">3H", result, at + 5) if result[at] & 8 else (0, 0, 0)
            elif kind == self.REGION:
                self.sizes[result[at]] = struct.unpack_from(">HH", result, at + 2)
        for at, end in ((at, end) for kind, at, end in found if kind == self.PAGE):
            entries = range(at + 2, end, 6)
            for entry in entries:
                add_to(result, entry + 2, (left, top))
            boxes = [(*struct.unpack_from(">HH", result, e + 2), *self.sizes.get(result[e], (0, 0))) for e in entries]
            for entry in entries:
                add_to(result, entry + 2, shift_into(self.window, *boxes))
        page, (width, height) = result[2:4], self.window.size
        display = struct.pack(">BB2sHBHH", 0x0F, self.DISPLAY, page, 5, 0x07, width - 1, height - 1)
        return display + b"".join(result[at - 6 : end] for kind, at, end in found if kind != self.DISPLAY)


def segments(data: bytearray, kind_at: int, length_at: int) -> Iterator[tuple[int, int, int]]:
    """Yield the type of each segment, and where its content begins and ends; the others are offsets in its header."""
    at = 0
    while at + length_at + 2 <= len(data):
        begin = at + length_at + 2
        end = begin + int.from_bytes(data[at + length_at : begin])
        yield data[at + kind_at], begin, end
        at = end


def add_to(data: bytearray, at: int, shift: tuple[int, int]) -> None:
    """Move a point of two 16-bit numbers."""
    x, y = struct.unpack_from(">HH", data, at)
    struct.pack_into(">HH", data, at, max(0, x + shift[0]), max(0, y + shift[1]))


MOVERS: dict[str, Callable[[Window, bytes], Mover]] = {"dvdsub": DvdMover, "pgssub": PgsMover, "dvbsub": DvbMover}
"""By the name of FFmpeg's decoder."""
