"""Write the display aspect ratio into a Matroska or WebM header.

FFmpeg's muxer takes it from a field that PyAV cannot set, and VP9, AV1, FFV1 and ProRes have no other place for it. So
the track's name reserves a few bytes, which are exchanged for DisplayWidth and DisplayHeight once the header is
written. No offset in the file moves.
"""

import zlib
from collections.abc import Iterable
from fractions import Fraction
from pathlib import Path

from av.video.stream import VideoStream

from osediff_video.media.demuxing.track_header import SEGMENT, TRACK, TRACKS, VIDEO, Element, child, elements

NAME, CRC, VOID, PIXEL_HEIGHT = 0x536E, 0xBF, 0xEC, 0xBA
DISPLAY_WIDTH, DISPLAY_HEIGHT, DISPLAY_UNIT = 0x54B0, 0x54BA, 0x54B2
"""Elements of Matroska (RFC 9559)."""

RESERVED = " " * 48
HEAD_BYTES = 1 << 24


def reserve_display_size(stream: VideoStream) -> None:
    """Make room in the header of the first track, after its tags are set and before it is written."""
    key = next((key for key in stream.metadata if key.lower() == "title"), "title")
    stream.metadata[key] = stream.metadata.get(key, "") + RESERVED


def write_display_size(path: Path, aspect: Fraction) -> None:
    """Fill the reserved room of a closed file. Raises OSError."""
    with path.open("r+b") as file:
        head = with_display_size(file.read(HEAD_BYTES), aspect)
        file.seek(0)
        file.write(head)


def with_display_size(head: bytes, aspect: Fraction) -> bytes:
    """Return the beginning of a file, of the same length, with this display aspect ratio in the reserved room."""
    tracks = child(head, SEGMENT, TRACKS)
    first, *others = (element for element in elements(tracks) if element.kind == TRACK)
    fields = []
    for kind, data in elements(first.data):
        if kind == VIDEO:
            fields.append(Element(kind, with_aspect(data, aspect)))
        elif kind != NAME:
            fields.append(Element(kind, data))
        elif name := data.removesuffix(RESERVED.encode()):
            fields.append(Element(kind, name))
    has_crc = tracks[0] == CRC
    body = joined([Element(TRACK, joined(fields)), *others])
    left = len(tracks) - 6 * has_crc - len(body) - 9
    body += bytes([VOID, 1]) + left.to_bytes(7) + bytes(left)
    crc = joined([Element(CRC, zlib.crc32(body).to_bytes(4, "little"))]) if has_crc else b""
    return head.replace(tracks, crc + body, 1)


def with_aspect(video: bytes, aspect: Fraction) -> bytes:
    """Return a Video element with a display size in pixels, the only unit of WebM: exact, and near the coded height."""
    height = int.from_bytes(child(video, PIXEL_HEIGHT))
    ratio = aspect.limit_denominator(max(height, 1000))
    times = max(1, round(height / ratio.denominator))
    kept = [item for item in elements(video) if item.kind not in (DISPLAY_WIDTH, DISPLAY_HEIGHT, DISPLAY_UNIT)]
    sides = (DISPLAY_WIDTH, ratio.numerator), (DISPLAY_HEIGHT, ratio.denominator)
    return joined([*kept, *(Element(kind, (side * times).to_bytes(4)) for kind, side in sides)])


def joined(items: Iterable[Element]) -> bytes:
    """Return elements as bytes, with sizes as short as possible (RFC 8794, 4 to 6)."""
    parts = []
    for kind, data in items:
        length = ((len(data) + 1).bit_length() + 6) // 7
        parts += [kind.to_bytes((kind.bit_length() + 7) // 8), (1 << 7 * length | len(data)).to_bytes(length), data]
    return b"".join(parts)
