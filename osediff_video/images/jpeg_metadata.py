"""Read the metadata segments of a JPEG, and write them into another."""

from collections.abc import Iterable
from dataclasses import replace

from osediff_video.images.metadata import APP0, COMMENT, SEGMENT_BYTES, XMP_HEADER, Metadata, Segment
from osediff_video.images.multi_picture import segments
from osediff_video.images.phone import ISO_GAIN_MAP
from osediff_video.images.record import CREDENTIALS
from osediff_video.metadata import exif, photoshop
from osediff_video.metadata.tiff_block import SIGNATURES

APP1, APP11, APP13 = 0xE1, 0xEB, 0xED
OF_THE_ENCODING = b"JFIF\0", b"JFXX\0", b"ICC_PROFILE\0", b"MPF\0", b"Adobe\0", b"Adobe\1", b"SPIFF\0", ISO_GAIN_MAP
"""How the segments begin that describe the source's pixels, or that are written anew."""


def read_segments(applist: Iterable[tuple[str, bytes]]) -> tuple[bytes | None, bytes, Metadata]:
    """Return the EXIF block, Photoshop's resources and the rest. applist: the segments as Pillow lists them."""
    block = resources = b""
    metadata = Metadata()
    kept: list[Segment] = []
    lost: list[str] = []
    extensions = b""
    for name, content in applist:
        marker = COMMENT if name == "COM" else APP0 + int(name.removeprefix("APP"))
        if marker == APP1 and content.startswith(exif.HEADER[:5]):
            part = content[len(exif.HEADER) :]
            if block and part.startswith(SIGNATURES):
                lost.append("a second EXIF block")
            else:
                block += part  # a block over 64 KB goes on in the next segment
        elif marker == APP1 and content.startswith(XMP_HEADER):
            if metadata.xmp:
                lost.append("a second XMP packet")
            else:
                metadata = replace(metadata, xmp=content.removeprefix(XMP_HEADER))
        elif marker == APP13 and content.startswith(photoshop.HEADER):
            resources += content.removeprefix(photoshop.HEADER)
        elif marker == APP11:
            extensions += content
        elif marker == COMMENT and not metadata.comment:
            metadata = replace(metadata, comment=content or None)
        elif marker == COMMENT or (content.strip(b"\0") and not content.startswith(OF_THE_ENCODING)):
            kept.append((marker, content))
    if extensions and CREDENTIALS not in extensions:
        lost.append("JPEG extensions, such as an HDR layer (APP11)")
    return block or None, resources, replace(metadata, segments=tuple(kept), others=tuple(dict.fromkeys(lost)))


def insert_segments(jpeg: bytes, block: bytes | None, metadata: Metadata) -> bytes:
    """Return a JPEG with an EXIF block and the other metadata after its JFIF segment."""
    added = split_content(APP1, exif.HEADER, (block or b"").removeprefix(exif.HEADER))
    added += [(APP1, XMP_HEADER + metadata.xmp)] if metadata.xmp else []
    added += split_content(APP13, photoshop.HEADER, metadata.pack_resources())
    added += [(COMMENT, metadata.comment)] if metadata.comment else []
    added += metadata.segments
    if any(len(content) > SEGMENT_BYTES for _, content in added):
        raise ValueError("a JPEG holds no XMP or comment over 64 KB")
    packed = (bytes((0xFF, marker)) + (len(content) + 2).to_bytes(2) + content for marker, content in added)
    place = next(start for marker, start, _ in segments(jpeg) if marker != APP0)
    return b"".join((jpeg[:place], *packed, jpeg[place:]))


def split_content(marker: int, header: bytes, data: bytes) -> list[Segment]:
    room = SEGMENT_BYTES - len(header)
    return [(marker, header + data[start : start + room]) for start in range(0, len(data), room)]
