"""Remove from an image file what a decoder would refuse it for, although its pixels are whole."""

import io
import itertools
import re

from PIL import Image

from osediff_video.images import png
from osediff_video.images.metadata import APP0, COMMENT
from osediff_video.images.multi_picture import END_OF_IMAGE, NEXT_MARKER, START, START_OF_SCAN, segments
from osediff_video.metadata.tiff_block import TiffBlock
from osediff_video.metadata.tiff_tags import XMP

BYTE_TYPES = (1, 7)
END = b"\xff\xd9"
COEFFICIENTS = 64

EXIF_ITEM = re.compile(rb"(?s)(?<=infe\x02.{7})Exif")
"""The type of an item in an AVIF. Decoders pass over one that they do not know."""


def repair(data: bytes) -> bytes:
    """Return a file for Pillow. A PNG keeps only its picture. Raises ValueError, or what Pillow's decoders meet."""
    if data.startswith(png.SIGNATURE):
        return png.pack_picture(list(png.chunks(data)))
    if data.startswith(START):
        return with_end(data if can_open(data) else drop_unreadable_segments(data))
    if data.startswith((b"II*\0", b"MM\0*")):
        return drop_unreadable_tags(data)
    if data[4:8] == b"ftyp" and not can_open(data):
        return EXIF_ITEM.sub(b"none", data)
    return keep_whole_chunks(data) if data[8:12] == b"WEBP" and not can_open(data) else data


def drop_unreadable_segments(jpeg: bytes) -> bytes:
    header = list(itertools.takewhile(lambda segment: APP0 <= segment[0] <= COMMENT, segments(jpeg)))
    picture = jpeg[header[-1][2] :] if header else b""
    parts = (jpeg[start:end] for _, start, end in header)
    return START + b"".join(part for part in parts if can_open(START + part + picture)) + picture


def drop_unreadable_tags(data: bytes) -> bytes:
    tiff = TiffBlock.view(data)
    kept = [entry for entry in tiff.list_entries("main") if entry.tag != XMP or entry.kind in BYTE_TYPES]
    if not tiff.is_damaged and kept == tiff.list_entries("main"):
        return data
    tiff = TiffBlock(bytearray(data))
    tiff.keep_entries("main", kept)
    tiff.drop_damage()
    return bytes(tiff.data)


def keep_whole_chunks(webp: bytes) -> bytes:
    end = 12
    while webp[end : end + 3].isalnum():
        length = 8 + int.from_bytes(webp[end + 4 : end + 8], "little")
        if end + length > len(webp):
            break
        end += length + length % 2
    return b"RIFF" + (end - 8).to_bytes(4, "little") + webp[8:end].ljust(end - 8, b"\0")


def can_open(data: bytes) -> bool:
    try:
        with Image.open(io.BytesIO(data), formats=["JPEG", "WEBP", "AVIF"]):
            return True
    except OSError, ValueError, RuntimeError:
        return False


def with_end(jpeg: bytes) -> bytes:
    """Return a JPEG with the end marker that network cameras and panoramas leave out, if it lacks no pixel.

    Decoders ignore what follows the last pixel. So where other bytes there change the image, it is not whole.
    """
    found = list(segments(jpeg))
    scans = [(start, end) for marker, start, end in found if marker == START_OF_SCAN]
    if not scans or found[-1][0] == END_OF_IMAGE:
        return jpeg
    trailer = NEXT_MARKER.search(jpeg, scans[-1][1])
    picture = jpeg[: trailer.start() if trailer else None].rstrip(b"\xff")
    with Image.open(io.BytesIO(picture + END)) as bare, Image.open(io.BytesIO(picture + b"\xaa" * 256 + END)) as padded:
        finished = sum(count_finished(jpeg[start:end]) for start, end in scans)
        lacks_scans = "progressive" in bare.info and finished < COEFFICIENTS * len(bare.getbands())
        return jpeg if lacks_scans or bare.tobytes() != padded.tobytes() else picture + END


def count_finished(header: bytes) -> int:
    """Return how many coefficients get their last bit in a progressive scan (ITU-T T.81, B.2.3)."""
    first, last, bits = header[-3:]
    return 0 if bits & 15 else header[4] * (last - first + 1)
