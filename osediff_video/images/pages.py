"""Read and write the further pages of a TIFF file."""

import io
import struct
from collections.abc import Iterable
from pathlib import Path

from PIL.TiffImagePlugin import AppendingTiffWriter

from osediff_video.metadata import tiff_tags
from osediff_video.metadata.exif import pack_exif, parse_exif
from osediff_video.metadata.tiff_block import POINTERS, TiffBlock

SUBFILE_TYPE = 254
PREVIEW_OR_MASK = 0b101
PIXEL_OFFSETS = (273, 324)
"""Of strips and of tiles. A JPEG thumbnail has neither."""


def list_pages(file: TiffBlock) -> list[int]:
    """Return the offset of each directory after the first that is a page."""
    views = ((start, TiffBlock.view(file.data, start)) for start in file.list_directories()[1:])
    return [start for start, page in views if is_page(page)]


def is_page(page: TiffBlock) -> bool:
    has_pixels = any(page.find("main", tag) for tag in PIXEL_OFFSETS)
    return has_pixels and not page.get_integer("main", SUBFILE_TYPE) & PREVIEW_OR_MASK


def select_page(data: bytes, start: int) -> bytes:
    """Return a TIFF file that begins with the directory at an offset."""
    file = TiffBlock.view(data)
    at = file.offset_bytes
    offset = struct.pack(file.order + ("I" if at == 4 else "Q"), start)
    return b"".join((data[:at], offset, memoryview(data)[2 * at :]))


def flatten_exif(exif: bytes | None, first: bytes | None) -> bytes:
    """Return the EXIF block of a further page: its main directory alone, in the byte order of the first page's."""
    own = parse_exif(exif)
    block = tiff_tags.create_block(parse_exif(first).order)
    pointers = {tag for _, tag in POINTERS.values()}
    if own.order == block.order:
        block.replace_main(field for field in own.list_fields("main") if field.tag not in pointers)
    return pack_exif(block)


def append_pages(path: Path, pages: Iterable[bytes]) -> None:
    """Add encoded TIFF files of one page each to a file. Raises OSError, RuntimeError or struct.error."""
    with path.open("r+b") as file:
        writer = AppendingTiffWriter(file)
        try:
            for page in pages:
                writer.write(page)
                writer.newFrame()
        finally:
            io.BytesIO.close(writer)  # left open, it would seek in the closed file when it is collected
