"""Look at every frame of a folder before work: size, depth, transparency, and whether the file is whole."""

import os
import re
import warnings
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import BinaryIO

from PIL import Image

from image_core.errors import ReadError
from image_core.storage.reading import FileBytes, open_input, read_input, suppress_damage
from osediff_video.images import png, profiles
from osediff_video.images.decode import decode, first_line
from osediff_video.images.embedded import find_turn, read_blocks
from osediff_video.images.multi_picture import START
from osediff_video.images.record import find_record
from osediff_video.images.repair import END
from osediff_video.metadata import photoshop
from osediff_video.metadata.content import has_exif_content, has_xmp_content
from osediff_video.metadata.exif import ORIENTATION, parse_exif
from osediff_video.metadata.tiff_block import SIGNATURES, TiffBlock
from osediff_video.metadata.tiff_tags import IPTC, PHOTOSHOP, XMP
from osediff_video.metadata.xmp_geometry import ORIENTATIONS
from osediff_video.types import UPRIGHT, Orientation

TAIL_BYTES = 1 << 16
BITS = 258
DECODED = (START, png.SIGNATURE, b"RIFF", *SIGNATURES)
UNKNOWN_KIND = "not an image of a kind or layout that is known here"


@dataclass(frozen=True)
class FrameHeader:
    """Describe one frame file by its header, upright.

    size: width and height. deep: more than 8 bits per sample. alpha: has transparency. in_srgb: no profile, or sRGB.
    problem: why the file cannot be read, or None; the rest then says nothing.
    is_result: it has this program's provenance metadata.
    metadata: which of EXIF, XMP and IPTC say something about the picture.
    """

    path: Path
    size: tuple[int, int] = (0, 0)
    deep: bool = False
    alpha: bool = False
    in_srgb: bool = True
    problem: str | None = None
    is_result: bool = False
    metadata: tuple[str, ...] = ()


def read_header(path: Path) -> FrameHeader:
    """Read one header, which takes a fraction of a millisecond; pixels are not decoded. Raises ReadError."""
    try:
        with open_input(path) as file, warnings.catch_warnings():
            warnings.simplefilter("ignore")
            if not os.fstat(file.fileno()).st_size:
                return FrameHeader(path, problem="the file is empty")
            head = file.read(256)
            file.seek(0)
            with suppress_damage(Exception), Image.open(file) as opened:
                return parse_header(path, opened, head, file)
            is_known = head.startswith(DECODED) or head.startswith(b"ftypavi", 4)
            return read_unusual_header(path) if is_known else FrameHeader(path, problem=UNKNOWN_KIND)
    except ReadError:
        raise
    except Exception as error:  # decoders of malformed files raise what they happen to meet
        return FrameHeader(path, problem=first_line(error))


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
        in_srgb=not decoded.icc or decoded.color.ndim == 2 or profiles.is_srgb(decoded.icc),
        is_result=find_record(str(metadata.xmp)) is not None,
        metadata=list_kinds(parse_exif(decoded.exif), metadata.xmp, metadata.iptc, b""),
    )


def parse_header(path: Path, opened: Image.Image, head: bytes, file: BinaryIO) -> FrameHeader:
    """Return what the opened file says. Raises ValueError for one that may be cut off."""
    icc = opened.info.get("icc_profile")
    in_srgb = not icc or opened.mode == "CMYK" or profiles.space_of(icc) != "RGB" or profiles.is_srgb(icc)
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
    return FrameHeader(path, (width, height), deep, alpha, in_srgb, is_result=is_result, metadata=kinds)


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
