"""Encode TIFF files of 8 or 16 bits per sample with everything an image carries; Pillow has no 16-bit RGB."""

import zlib
from typing import Any

from numpy.typing import NDArray

from osediff_video.images.metadata import Metadata
from osediff_video.metadata import photoshop, tiff_tags
from osediff_video.metadata.exif import add_resolution, parse_exif
from osediff_video.metadata.tiff_block import BYTE, LONG, SHORT, UNDEFINED, Field

BLACK_IS_ZERO, RGB = 1, 2
DEFLATE, HORIZONTAL_DIFFERENCE, STRAIGHT_ALPHA = 8, 2, 2
UNCOMPRESSED = 1
LARGEST_BYTES = 2**32 - 2**20
"""What the 32-bit offsets of a TIFF reach, less room for its tags."""

NO_METADATA = Metadata()


def encode(
    pixels: NDArray[Any], *, icc: bytes | None = None, exif: bytes | None = None, metadata: Metadata = NO_METADATA
) -> bytes:
    """Encode (H, W, C) of uint8 or uint16; 2 or 4 channels end with straight alpha. Raises ValueError over 4 GB.

    The file begins with the EXIF block, so that the offsets in its maker notes stay valid.
    """
    height, width, channels = pixels.shape
    file = parse_exif(exif)
    add_resolution(file, metadata.dpi)
    stored = pixels if metadata.is_uncompressed else differences(pixels)
    strip = stored.astype(pixels.dtype.newbyteorder(file.order), copy=False).tobytes()
    if not metadata.is_uncompressed:
        strip = zlib.compress(strip, 6 if pixels.itemsize == 1 else 1)  # 16 bits are too noisy to repay a long search
    if len(file.data) + len(strip) > LARGEST_BYTES:
        raise ValueError("a TIFF ends at 4 GB; write .png")
    shorts = {262: RGB if channels > 2 else BLACK_IS_ZERO, 277: channels, 284: 1}
    shorts |= {259: UNCOMPRESSED} if metadata.is_uncompressed else {259: DEFLATE, 317: HORIZONTAL_DIFFERENCE}
    if channels in (2, 4):
        shorts[338] = STRAIGHT_ALPHA
    longs = {256: width, 257: height, 278: height, 279: len(strip)}
    blocks = [
        Field(tiff_tags.ICC, UNDEFINED, icc or b""),
        Field(tiff_tags.XMP, BYTE, metadata.xmp or b""),
        Field(tiff_tags.IPTC, UNDEFINED, metadata.iptc or b""),
        Field(tiff_tags.PHOTOSHOP, BYTE, photoshop.pack_resources(metadata.resources)),
    ]
    fields = [
        *tiff_tags.list_descriptive_fields(file),
        *(file.pack(tag, SHORT, value) for tag, value in shorts.items()),
        *(file.pack(tag, LONG, value) for tag, value in longs.items()),
        *(block for block in blocks if block.value),
        file.pack(258, SHORT, *[pixels.itemsize * 8] * channels),
        file.pack(273, LONG, 0),
    ]
    file.replace_main(fields, keep_thumbnail=False)  # it would be a second page
    file.update("main", file.pack(273, LONG, file.append(strip)))
    return bytes(file.data)


def differences(pixels: NDArray[Any]) -> NDArray[Any]:
    """Return every pixel less its left neighbour, modulo the depth, which compresses better."""
    result = pixels.copy()
    result[:, 1:] -= pixels[:, :-1]
    return result
