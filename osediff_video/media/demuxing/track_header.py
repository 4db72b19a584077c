"""Read the cropping and chroma siting of a stream: PyAV hides them, but FFmpeg copies them to a Matroska header."""

import io
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import NamedTuple

import av
from av.video.stream import VideoStream

from osediff_video.types import Crop
from osediff_video.types.planes import CENTER, LEFT

SEGMENT, TRACKS, TRACK, VIDEO = 0x18538067, 0x1654AE6B, 0xAE, 0xE0
EDGES = {"left": 0x54CC, "top": 0x54BB, "right": 0x54DD, "bottom": 0x54AA}
COLOUR, SITING = 0x55B0, (0x55B7, 0x55B8)
"""Elements of Matroska (RFC 9559, 5.1.4.1.28)."""


class Element(NamedTuple):
    """Hold an element of EBML."""

    kind: int
    data: bytes


def cropping(stream: VideoStream) -> Crop:
    """Return how many pixels of the coded images players hide at each edge."""
    found = video_elements(stream)
    return Crop(**{edge: int.from_bytes(found.get(kind, b"")) for edge, kind in EDGES.items()})


def chroma_siting(stream: VideoStream, full_range: bool) -> tuple[float, float]:
    """Return the position of the first chroma sample, as for 4:2:0.

    Without a tag, full-range video is taken to be centred like JPEG, and all other to be left-sited.
    """
    found = dict(elements(video_elements(stream).get(COLOUR, b"")))
    x, y = (int.from_bytes(found.get(kind, b"")) for kind in SITING)
    return ((x - 1) / 2, (y - 1) / 2) if x and y else CENTER if full_range else LEFT


def video_elements(stream: VideoStream) -> dict[int, bytes]:
    """Return what the Video element of a Matroska track would hold for this stream."""
    written = io.BytesIO()
    with suppress(av.FFmpegError, ValueError):  # a codec that Matroska does not take
        with av.open(written, "w", format="matroska") as output:
            output.add_stream_from_template(stream, opaque=True)
            output.start_encoding()
        return dict(elements(child(written.getvalue(), SEGMENT, TRACKS, TRACK, VIDEO)))
    return {}


def child(data: bytes, *kinds: int) -> bytes:
    """Return the content of the first element at the end of a path; empty where there is none."""
    for kind in kinds:
        data = next((element.data for element in elements(data) if element.kind == kind), b"")
    return data


def elements(data: bytes) -> Iterator[Element]:
    """Yield the elements in a row (RFC 8794, 4 to 6)."""
    at = 0
    while at < len(data) and data[at]:
        length = 9 - data[at].bit_length()
        kind, at = int.from_bytes(data[at : at + length]), at + length
        if at >= len(data):
            return
        length = 9 - data[at].bit_length()
        size = int.from_bytes(data[at : at + length]) & (1 << 7 * length) - 1
        at += length
        yield Element(kind, data[at : at + size])
        at += size


def join_elements(items: Iterable[Element]) -> bytes:
    """Return elements as bytes, with sizes as short as possible (RFC 8794, 4 to 6)."""
    parts = []
    for kind, data in items:
        length = ((len(data) + 1).bit_length() + 6) // 7
        parts += [kind.to_bytes((kind.bit_length() + 7) // 8), (1 << 7 * length | len(data)).to_bytes(length), data]
    return b"".join(parts)
