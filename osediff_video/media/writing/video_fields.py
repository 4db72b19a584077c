"""Write the display aspect ratio and the 360° projection into a Matroska or WebM header.

FFmpeg's muxer rounds the ratio in WebM, and takes the projection from a field that PyAV cannot set. So the track's
name reserves some bytes, which are exchanged for the elements once the header is written. No offset in the file moves.
"""

import zlib
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

from av.video.stream import VideoStream

from osediff_video.media.demuxing.track_header import (
    SEGMENT,
    TRACK,
    TRACKS,
    VIDEO,
    Element,
    child,
    elements,
    join_elements,
)

NAME, CRC, VOID, PIXEL_HEIGHT = 0x536E, 0xBF, 0xEC, 0xBA
DISPLAY_WIDTH, DISPLAY_HEIGHT, DISPLAY_UNIT = 0x54B0, 0x54BA, 0x54B2
"""Elements of Matroska (RFC 9559)."""

RESERVED_BYTES = 48
HEAD_BYTES = 1 << 24


class VideoFields(NamedTuple):
    """Hold what is to be added to the Video element of the first track."""

    aspect: Fraction | None = None
    projection: Element | None = None

    @property
    def placeholder(self) -> str:
        return " " * (RESERVED_BYTES + (len(self.projection.data) if self.projection else 0))

    def add_to(self, video: bytes) -> bytes:
        video = with_aspect(video, self.aspect) if self.aspect else video
        if self.projection is None:
            return video
        return join_elements([*(one for one in elements(video) if one.kind != self.projection.kind), self.projection])


def reserve_fields(stream: VideoStream, added: VideoFields) -> None:
    """Make room in the header of the first track, after its tags are set and before it is written."""
    key = next((key for key in stream.metadata if key.lower() == "title"), "title")
    stream.metadata[key] = stream.metadata.get(key, "") + added.placeholder


def write_fields(path: Path, added: VideoFields) -> None:
    """Fill the reserved room of a closed file. Raises OSError."""
    with path.open("r+b") as file:
        head = with_fields(file.read(HEAD_BYTES), added)
        file.seek(0)
        file.write(head)


def with_fields(head: bytes, added: VideoFields) -> bytes:
    """Return the beginning of a file, of the same length, with the fields in the reserved room."""
    tracks = child(head, SEGMENT, TRACKS)
    first, *others = (element for element in elements(tracks) if element.kind == TRACK)
    fields = []
    for kind, data in elements(first.data):
        if kind == VIDEO:
            fields.append(Element(kind, added.add_to(data)))
        elif kind != NAME:
            fields.append(Element(kind, data))
        elif name := data.removesuffix(added.placeholder.encode()):
            fields.append(Element(kind, name))
    has_crc = tracks[0] == CRC
    body = join_elements([Element(TRACK, join_elements(fields)), *others])
    left = len(tracks) - 6 * has_crc - len(body) - 9
    body += bytes([VOID, 1]) + left.to_bytes(7) + bytes(left)
    crc = join_elements([Element(CRC, zlib.crc32(body).to_bytes(4, "little"))]) if has_crc else b""
    return head.replace(tracks, crc + body, 1)


def with_aspect(video: bytes, aspect: Fraction) -> bytes:
    """Return a Video element with a display size in pixels, the only unit of WebM: exact, and near the coded height."""
    height = int.from_bytes(child(video, PIXEL_HEIGHT))
    ratio = aspect.limit_denominator(max(height, 1000))
    times = max(1, round(height / ratio.denominator))
    kept = [item for item in elements(video) if item.kind not in (DISPLAY_WIDTH, DISPLAY_HEIGHT, DISPLAY_UNIT)]
    sides = (DISPLAY_WIDTH, ratio.numerator), (DISPLAY_HEIGHT, ratio.denominator)
    return join_elements([*kept, *(Element(kind, (side * times).to_bytes(4)) for kind, side in sides)])
