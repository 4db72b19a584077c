"""Collect the metadata blocks of an image file byte for byte, and patch them for the upright picture."""

import io
import math
from dataclasses import replace
from typing import Any

from PIL import Image

from osediff_video.images import png
from osediff_video.images.decoded import Decoded
from osediff_video.images.jpeg_metadata import read_segments
from osediff_video.images.metadata import Metadata
from osediff_video.images.png_metadata import read_chunks
from osediff_video.metadata import exif, photoshop, tiff_tags
from osediff_video.metadata.boxes import parse_boxes
from osediff_video.metadata.movie import XMP_UUID
from osediff_video.metadata.photoshop import Resource
from osediff_video.metadata.tiff_block import TiffBlock
from osediff_video.metadata.xmp import find_packet
from osediff_video.metadata.xmp_geometry import ORIENTATIONS, read_orientation, turn_xmp
from osediff_video.types import UPRIGHT, Orientation

JPEG_2000_EXIF = b"JpgTiffExif->JP2"
CENTIMETRE = 3
PSD_PROFILE = 1039


def read_embedded(opened: Image.Image, data: bytes, chunks: list[png.Chunk], result: Decoded) -> None:
    """Put the metadata of any file but a TIFF into `result`. chunks: those of a PNG."""
    result.exif, resources, metadata = read_blocks(opened, data, chunks)
    result.metadata = replace(metadata, dpi=read_dpi(opened))
    add_resources(result, resources)


def read_blocks(opened: Image.Image, data: bytes, chunks: list[png.Chunk]) -> tuple[bytes | None, bytes, Metadata]:
    """Return the EXIF block, Photoshop's resources and the rest."""
    if opened.format in ("JPEG", "MPO"):
        return read_segments(getattr(opened, "applist", ()))
    return read_chunks(chunks) if opened.format == "PNG" else read_other_format(opened, data)


def read_other_format(opened: Image.Image, data: bytes) -> tuple[bytes | None, bytes, Metadata]:
    source: Any = opened
    block = opened.info.get("exif")
    xmp = opened.info.get("xmp")
    resources = []
    lost: tuple[str, ...] = ()
    if opened.format == "AVIF":
        block = read_avif_exif(source, data)
    elif opened.format == "JPEG2000":
        boxes = [box.content for box in parse_boxes(data) if box.kind in (b"uuid", b"xml ")]
        block = next((box.removeprefix(JPEG_2000_EXIF) for box in boxes if box.startswith(JPEG_2000_EXIF)), None)
        if not all(box.startswith((JPEG_2000_EXIF, XMP_UUID)) for box in boxes):
            lost = ("a scanner's or an editor's own data (JPEG 2000 boxes)",)
    elif opened.format == "PSD":
        resources = [Resource(number, content) for number, _, content in source.resources]
        block = photoshop.find_resource(resources, photoshop.EXIF)
        xmp = photoshop.find_resource(resources, photoshop.XMP)
        resources = [one for one in resources if one.number not in (photoshop.EXIF, photoshop.XMP, PSD_PROFILE)]
    if opened.format in ("GIF", "JPEG2000"):
        xmp = find_packet(data)
    comment = opened.info.get("comment")
    comment = comment.encode() if isinstance(comment, str) else comment
    metadata = Metadata(xmp=xmp or None, comment=comment or None, others=lost)
    return block or None, photoshop.pack_resources(resources), metadata


def read_avif_exif(opened: Any, data: bytes) -> bytes | None:
    """Return the EXIF block as it is stored. The one in Pillow's `info` may be rewritten, for the orientation."""
    if not hasattr(opened, "_decoder"):  # Pillow 13.1 drops it once the image is loaded
        opened = Image.open(io.BytesIO(data))
    return opened._decoder.get_info()[4]


def read_tiff_tags(file: TiffBlock, result: Decoded) -> None:
    """Put the metadata of a TIFF into `result`."""
    block, lost = tiff_tags.extract_exif(file)
    if file.is_damaged:
        result.notes.append("its TIFF tags are damaged: the unreadable ones are left out")
    result.exif = exif.pack_exif(block) if block else None
    result.metadata = Metadata(
        dpi=read_tiff_dpi(file),
        xmp=file.get_bytes("main", tiff_tags.XMP) or None,
        iptc=file.get_bytes("main", tiff_tags.IPTC) or None,
        others=tuple(lost),
    )
    add_resources(result, file.get_bytes("main", tiff_tags.PHOTOSHOP))


def add_resources(result: Decoded, packed: bytes) -> None:
    """Add Photoshop's resources, without their thumbnail of the source."""
    resources, is_whole = photoshop.parse_resources(packed)
    if not is_whole:
        result.notes.append("its IPTC and Photoshop data are damaged: the unreadable part is left out")
    result.metadata = replace(
        result.metadata,
        iptc=result.metadata.iptc or photoshop.find_resource(resources, photoshop.IPTC) or None,
        resources=tuple(resource for resource in resources if resource.number not in photoshop.THUMBNAILS),
    )


def read_dpi(opened: Image.Image) -> tuple[float, float] | None:
    """Return the resolution, where the file has one that is more than an aspect or a default nobody set."""
    if opened.format in ("JPEG", "MPO") and opened.info.get("jfif_unit", 0) == 0:
        return None  # Pillow assumes 72 dpi; that of EXIF is added later
    try:
        across, down = (float(value) for value in opened.info.get("dpi") or ())
    except TypeError, ValueError, ZeroDivisionError, OverflowError:
        return None
    return check_dpi(across, down)


def read_tiff_dpi(block: TiffBlock) -> tuple[float, float] | None:
    across = block.get_integers("main", exif.X_RESOLUTION)
    down = block.get_integers("main", exif.Y_RESOLUTION)
    if not (exif.has_resolution(block) and exif.is_ratio(down)):
        return None
    units_per_inch = 2.54 if block.get_integer("main", exif.UNIT) == CENTIMETRE else 1
    return check_dpi(across[0] / across[1] * units_per_inch, down[0] / down[1] * units_per_inch)


def check_dpi(across: float, down: float) -> tuple[float, float] | None:
    is_sane = all(math.isfinite(value) and 2 <= value < 1e6 for value in (across, down))
    return (across, down) if is_sane else None


def parse_block(result: Decoded) -> TiffBlock | None:
    """Return the EXIF block of `result` without what is damaged, which gets a note."""
    if result.exif is None:
        return None
    try:
        block = exif.parse_exif(result.exif)
        if block.is_damaged:
            block.drop_damage()
            block = exif.parse_exif(exif.pack_exif(block))
            result.notes.append("its EXIF block is damaged: the unreadable tags are left out")
    except ValueError:
        result.notes.append("its EXIF block is malformed and left out")
        return None
    return block


def find_turn(block: TiffBlock | None, xmp: bytes | None) -> Orientation:
    """Return how the metadata asks for the picture to be turned; EXIF comes first."""
    value = block.get_integer("main", exif.ORIENTATION) if block else 0
    return ORIENTATIONS.get(value or read_orientation(xmp or b""), UPRIGHT)


def turn_metadata(result: Decoded, block: TiffBlock | None, turn: Orientation) -> None:
    """Patch the metadata of `result`, whose pixels have been turned upright. block: its parsed EXIF."""
    height, width = result.color.shape[:2]
    stored = (height, width) if turn.transpose else (width, height)
    xmp = result.metadata.xmp
    dpi = result.metadata.dpi or (read_tiff_dpi(block) if block else None)
    if xmp and b"<!ENTITY" in xmp:
        result.notes.append("its XMP declares XML entities, which are copied unexpanded; programs may ignore it")
    result.metadata = replace(
        result.metadata, xmp=xmp and turn_xmp(xmp, turn, stored), dpi=dpi[::-1] if dpi and turn.transpose else dpi
    )
    if block:
        exif.reset_orientation(block, turn != UPRIGHT, turn.transpose)
    result.exif = exif.pack_exif(block) if block else None
