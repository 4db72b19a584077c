"""Look at every frame of a folder before work: size, depth, transparency, and whether the file is whole."""

import os
import re
import warnings
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from functools import lru_cache
from pathlib import Path
from typing import BinaryIO

from PIL import Image

from image_core.errors import ReadError
from image_core.storage.reading import FileBytes, open_input, read_input, suppress_damage
from osediff_video.images import cinema, png, profiles
from osediff_video.images.decode import GREY_MODES, decode, first_line
from osediff_video.images.embedded import find_turn, read_blocks
from osediff_video.images.exr import NO_OVERSCAN, Box, ExrHeader
from osediff_video.images.metadata import CinemaHeader
from osediff_video.images.multi_picture import START
from osediff_video.images.record import find_record
from osediff_video.images.repair import END
from osediff_video.images.tiff_samples import COMPRESSION, SAMPLE_FORMAT
from osediff_video.metadata import photoshop
from osediff_video.metadata.content import has_exif_content, has_xmp_content
from osediff_video.metadata.exif import ORIENTATION, parse_exif
from osediff_video.metadata.tiff_block import SIGNATURES, TiffBlock
from osediff_video.metadata.tiff_tags import IPTC, PHOTOSHOP, XMP
from osediff_video.metadata.xmp_geometry import ORIENTATIONS
from osediff_video.types import UPRIGHT, Orientation

TAIL_BYTES = 1 << 16
BITS = 258
FLOATS = 3
GREY_WITH_ALPHA = 4
"""The colour type of a PNG that Pillow opens as RGBA if it has 16 bits."""
UNCOMPRESSED = (1, 32773)
"""None, and PackBits, which leaves a photographed picture as large as it is."""
DECODED = (START, png.SIGNATURE, b"RIFF", *SIGNATURES)
UNKNOWN_KIND = "not an image of a kind or layout that is known here"


@dataclass(frozen=True)
class FrameHeader:
    """Describe one frame file by its header, upright.

    size: width and height. deep: more than 8 bits per sample. alpha: has transparency.
    icc: a profile that describes its pixels.
    problem: why the file cannot be read, or None; the rest then says nothing.
    is_result: it has this program's provenance metadata.
    metadata: which of EXIF, XMP and IPTC say something about the picture.
    cinema: the kind of header of a DPX or an EXR. overscan: of an EXR, whose size is that of its display window.
    is_uncompressed, has_floats: of a TIFF. bits: of a DPX.
    """

    path: Path
    size: tuple[int, int] = (0, 0)
    deep: bool = False
    alpha: bool = False
    icc: bytes | None = None
    problem: str | None = None
    is_result: bool = False
    metadata: tuple[str, ...] = ()
    is_grey: bool = False
    cinema: type[CinemaHeader] | None = None
    overscan: Box = NO_OVERSCAN
    is_uncompressed: bool = False
    has_floats: bool = False
    bits: int | None = None


def read_header(path: Path) -> FrameHeader:
    """Read one header, which takes a fraction of a millisecond; pixels are not decoded. Raises ReadError."""
    try:
        with open_input(path) as file, warnings.catch_warnings():
            warnings.simplefilter("ignore")
            if not os.fstat(file.fileno()).st_size:
                return FrameHeader(path, problem="the file is empty")
            head = file.read(256)
            file.seek(0)
            if head.startswith(cinema.SIGNATURES):
                return describe_cinema(path, cinema.read_cinema_header(file))
            header = read_image_header(path, head, file)
            if not head.startswith(SIGNATURES):
                return header
            tiff = TiffBlock.view(FileBytes(file))
            is_uncompressed = tiff.get_integer("main", COMPRESSION, 1) in UNCOMPRESSED
            has_floats = tiff.get_integer("main", SAMPLE_FORMAT) == FLOATS
            return replace(header, is_uncompressed=is_uncompressed, has_floats=has_floats)
    except ReadError:
        raise
    except Exception as error:  # decoders of malformed files raise what they happen to meet
        return FrameHeader(path, problem=first_line(error))


def describe_cinema(path: Path, own: CinemaHeader) -> FrameHeader:
    header = FrameHeader(path, own.size, alpha=own.channels % 2 == 0, is_grey=own.channels < 3, cinema=type(own))
    if isinstance(own, ExrHeader):
        return replace(header, size=own.display.size, deep=True, overscan=own.overscan)
    return replace(header, deep=own.bits > 8, bits=own.bits)


def read_image_header(path: Path, head: bytes, file: BinaryIO) -> FrameHeader:
    with suppress_damage(Exception), Image.open(file) as opened:
        return parse_header(path, opened, head, file)
    is_known = head.startswith(DECODED) or head.startswith(b"ftypavi", 4)
    return read_unusual_header(path) if is_known else FrameHeader(path, problem=UNKNOWN_KIND)


@lru_cache(4)
def share_profile(icc: bytes | None) -> bytes | None:
    """Return one object for equal profiles, of which a film would else hold a hundred thousand."""
    return icc


def read_unusual_header(path: Path) -> FrameHeader:
    """Describe a file by decoding it, since its header or its end is not as Pillow expects."""
    decoded = decode(read_input(path))
    height, width = decoded.color.shape[:2]
    metadata = decoded.metadata
    return FrameHeader(
        path,
        (width, height),
        deep=decoded.color.itemsize > 1,
        alpha=decoded.alpha is not None,
        icc=share_profile(decoded.icc),
        is_grey=decoded.color.ndim == 2,
        is_result=find_record(str(metadata.xmp)) is not None,
        metadata=list_kinds(parse_exif(decoded.exif), metadata.xmp, metadata.iptc, b""),
    )


def parse_header(path: Path, opened: Image.Image, head: bytes, file: BinaryIO) -> FrameHeader:
    """Return what the opened file says. Raises ValueError for one that may be cut off."""
    icc = opened.info.get("icc_profile")
    is_grey = opened.mode in GREY_MODES or (opened.format == "PNG" and head[25] == GREY_WITH_ALPHA)
    is_used = icc and opened.mode not in ("CMYK", "LAB") and profiles.space_of(icc) == ("GRAY" if is_grey else "RGB")
    icc = share_profile(icc) if is_used else None
    alpha, deep, (width, height) = opened.has_transparency_data, is_deep(opened, head), opened.size
    if opened.format == "TIFF":  # whose size Pillow gives upright
        turn = UPRIGHT
        kinds = list_tiff_kinds(TiffBlock.view(FileBytes(file)))
    else:
        turn, kinds = read_turn_and_kinds(opened, file)
    if opened.format == "JPEG":
        file.seek(max(0, file.seek(0, os.SEEK_END) - TAIL_BYTES))
        if END not in file.read():
            raise ValueError("the JPEG has no end")
    if turn.transpose:
        width, height = height, width
    is_result = find_record(str(opened.info.get("xmp", ""))) is not None
    return FrameHeader(path, (width, height), deep, alpha, icc, is_result=is_result, metadata=kinds, is_grey=is_grey)


def read_turn_and_kinds(opened: Image.Image, file: BinaryIO) -> tuple[Orientation, tuple[str, ...]]:
    """Return how any file but a TIFF is turned upright, and the kinds of its metadata. Raises ValueError."""
    chunks = read_ancillary_chunks(file) if opened.format == "PNG" else []
    file.seek(0)
    exif, resources, metadata = read_blocks(opened, file.read() if opened.format == "JPEG2000" else b"", chunks)
    block = None
    with suppress(ValueError):  # the picture does not depend on it
        block = parse_exif(exif)
    turn = find_turn(block, metadata.xmp)
    if opened.format == "AVIF":  # whose own boxes count, which Pillow puts into EXIF
        turn = ORIENTATIONS.get(opened.getexif().get(ORIENTATION, 1), UPRIGHT)
    return turn, list_kinds(block, metadata.xmp, metadata.iptc, resources)


def list_tiff_kinds(tiff: TiffBlock) -> tuple[str, ...]:
    return list_kinds(tiff, *(tiff.get_bytes("main", tag) for tag in (XMP, IPTC, PHOTOSHOP)))


def list_kinds(block: TiffBlock | None, xmp: bytes | None, iptc: bytes | None, resources: bytes) -> tuple[str, ...]:
    """Return the names of the blocks that say something about the picture. resources: Photoshop's."""
    is_there = {
        "EXIF": block and has_exif_content(block),
        "XMP": xmp and has_xmp_content(xmp),
        "IPTC": iptc or photoshop.find_resource(photoshop.parse_resources(resources)[0], photoshop.IPTC),
    }
    return tuple(name for name, value in is_there.items() if value)


def is_deep(opened: Image.Image, head: bytes) -> bool:
    """Return whether `read_image` will give 16 bits."""
    if opened.format == "PNG":
        return head[24] == 16
    if opened.format == "PPM" and (maximum := re.match(rb"P[2356](?:(?:\s|#[^\n]*\n)+(\d+)){3}", head)):
        return int(maximum[1]) > 255
    bits = getattr(opened, "tag_v2", {}).get(BITS, (1,))
    return max(bits) > 8 or opened.mode == "F" or opened.mode.startswith("I")


def read_ancillary_chunks(file: BinaryIO) -> list[png.Chunk]:
    """Return the chunks of a PNG besides its pixels. Raises ValueError where the end is missing."""
    size = os.fstat(file.fileno()).st_size
    position = len(png.SIGNATURE)
    chunks: list[png.Chunk] = []
    while True:
        file.seek(position)
        head = file.read(8)
        length, name = int.from_bytes(head[:4], "big"), head[4:]
        position += 12 + length
        if len(head) < 8 or position > size:
            raise ValueError("the PNG is cut off")
        if name == b"IEND":
            return chunks
        if name[:1].islower() and name != b"fdAT":
            chunks.append((name, file.read(length)))


def main_size(headers: Sequence[FrameHeader]) -> tuple[int, int]:
    """Return the size that most frames have; of equally many the largest."""
    counts = Counter(header.size for header in headers)
    return max(counts, key=lambda size: (counts[size], size[0] * size[1], size))


def cite_frames(headers: Sequence[FrameHeader]) -> str:
    """Return the names of up to three frames, each with its problem or size."""
    shown = [f"{h.path.name} ({h.problem or f'{h.size[0]} x {h.size[1]}'})" for h in headers[:3]]
    return ", ".join(shown) + (", ..." if len(headers) > 3 else "")
