"""Patch what upscaling changes in an EXIF block: orientation, size, resolution and thumbnail."""

import io
from fractions import Fraction
from typing import cast

import cv2
from PIL import Image

from image_core.images import to_eight_bit
from osediff_video.metadata.pixel_size import has_imagej_scale, resize_pixels
from osediff_video.metadata.tiff_block import EMPTY, LONG, RATIONAL, SHORT, Name, TiffBlock
from osediff_video.types import ImageArray

HEADER = b"Exif\0\0"
ORIENTATION, X_RESOLUTION, Y_RESOLUTION, UNIT = 274, 282, 283, 296
NO_UNIT, INCH = 1, 2
THUMBNAIL_START, THUMBNAIL_LENGTH = 513, 514
SIZE_TAGS: dict[Name, tuple[int, int]] = {"main": (256, 257), "exif": (0xA002, 0xA003), "interop": (0x1001, 0x1002)}
THUMBNAILS = (160, 85), (160, 60), (120, 50), (60, 50)
"""The longer sides and the qualities that are tried, until one fits."""

RATIO_ERROR = 1e-5
LARGEST_TERM = 2**32 - 1
JPEG_ROOM = 65527
"""The largest block that fits into one JPEG segment."""


def parse_exif(exif: bytes | None) -> TiffBlock:
    """Return the block, with or without its header; an empty one for None. Raises ValueError."""
    data = exif or EMPTY
    while data.startswith(HEADER[:5]):  # some programs write the header twice, or with another sixth byte
        data = data[len(HEADER) :]
    block = TiffBlock(bytearray(data))
    if block.offset_bytes != 4:
        raise ValueError("EXIF cannot be BigTIFF")
    return block


def pack_exif(block: TiffBlock) -> bytes:
    return HEADER + bytes(block.data)


def reset_orientation(block: TiffBlock, is_turned: bool, is_transposed: bool) -> None:
    """State that the pixels are stored upright."""
    for name in ("main", "exif", "thumbnail"):
        if block.get_integer(name, ORIENTATION) > 1:
            block.update(name, block.pack(ORIENTATION, SHORT, 1))
    across = block.get_integers("main", X_RESOLUTION)
    down = block.get_integers("main", Y_RESOLUTION)
    if is_transposed and across != down and is_ratio(across) and is_ratio(down):
        block.update("main", block.pack(X_RESOLUTION, RATIONAL, *down))
        block.update("main", block.pack(Y_RESOLUTION, RATIONAL, *across))
    if is_turned and not block.find("thumbnail", THUMBNAIL_START):  # an uncompressed one is not redrawn
        block.drop_thumbnail()


def is_ratio(values: tuple[int, ...]) -> bool:
    return len(values) == 2 and all(0 < value < 2**32 for value in values)


def resize_exif(block: TiffBlock, size: tuple[int, int], factors: tuple[float, float]) -> None:
    """State a new width and height, and a resolution that keeps the printed size. factors: across and down."""
    for name, tags in SIZE_TAGS.items():
        set_size(block, name, tags, size)
    if factors != (1, 1):
        resize_pixels(block, factors)
    if block.get_integer("main", UNIT) == NO_UNIT and not has_imagej_scale(block):
        return
    for tag, factor in zip((X_RESOLUTION, Y_RESOLUTION), factors, strict=True):
        old = block.get_integers("main", tag)
        if factor != 1 and is_ratio(old) and is_ratio(new := to_ratio(old[0] / old[1] * factor)):
            block.update("main", block.pack(tag, RATIONAL, *new))


def set_size(block: TiffBlock, name: Name, tags: tuple[int, int], size: tuple[int, int]) -> None:
    for tag, side in zip(tags, size, strict=True):
        if block.get_integer(name, tag) != side:
            block.update(name, block.pack(tag, LONG, side))


def to_ratio(value: float) -> tuple[int, int]:
    """Return a short ratio, or a longer one where that is inexact or too large, as for maps and micrographs."""
    ratio = Fraction(value).limit_denominator(1000)
    if abs(ratio - value) > RATIO_ERROR * value or ratio.numerator > LARGEST_TERM:
        ratio = Fraction(value).limit_denominator(max(1, int(LARGEST_TERM / max(1, value))))
    return ratio.as_integer_ratio()


def has_resolution(block: TiffBlock) -> bool:
    return is_ratio(block.get_integers("main", X_RESOLUTION)) and block.get_integer("main", UNIT) != NO_UNIT


def add_resolution(block: TiffBlock, dpi: tuple[float, float] | None) -> None:
    """State a resolution, unless the block has its own."""
    if dpi is None or has_resolution(block):
        return
    fields = {field.tag: field for field in block.list_fields("main")}
    fields[X_RESOLUTION] = block.pack(X_RESOLUTION, RATIONAL, *to_ratio(dpi[0]))
    fields[Y_RESOLUTION] = block.pack(Y_RESOLUTION, RATIONAL, *to_ratio(dpi[1]))
    fields[UNIT] = block.pack(UNIT, SHORT, INCH)
    block.replace_main(fields.values())


def replace_thumbnail(block: TiffBlock, image: ImageArray) -> None:
    """Redraw the JPEG thumbnail of a block that has one: in the old one's place, at the end, or not at all."""
    if not block.find("thumbnail", THUMBNAIL_START):
        return
    start = block.get_integer("thumbnail", THUMBNAIL_START)
    room = measure_thumbnail(block, start)
    if room and start + room == len(block.data):
        del block.data[start:]
        room = 0
    block.data[start : start + room] = bytes(room)
    for side_px, quality in THUMBNAILS:
        picture = draw_thumbnail(image, side_px)
        jpeg = encode_thumbnail(picture, quality)
        if len(jpeg) <= room:
            block.data[start : start + len(jpeg)] = jpeg
            break
        if len(block.data) + len(jpeg) < JPEG_ROOM:
            start = block.append(jpeg)
            break
    else:
        block.drop_thumbnail()
        return
    block.update("thumbnail", block.pack(THUMBNAIL_START, LONG, start))
    block.update("thumbnail", block.pack(THUMBNAIL_LENGTH, LONG, len(jpeg)))
    set_size(block, "thumbnail", SIZE_TAGS["main"], picture.size)


def measure_thumbnail(block: TiffBlock, start: int) -> int:
    """Return how many bytes from `start` may be overwritten: none unless they are a JPEG and nothing else."""
    stated_end = start + block.get_integer("thumbnail", THUMBNAIL_LENGTH)
    end = block.data.rfind(b"\xff\xd9", start, stated_end) + 2
    is_jpeg = block.data.startswith(b"\xff\xd8", start) and end > start
    return end - start if is_jpeg and block.is_unused(start, end) else 0


def draw_thumbnail(image: ImageArray, side_px: int) -> Image.Image:
    height, width = image.shape[:2]
    factor = min(1, side_px / max(height, width))
    width, height = (max(1, round(side * factor)) for side in (width, height))
    # nine samples for each pixel, so that the time does not grow with the image
    sample = cv2.resize(image, (3 * width, 3 * height), interpolation=cv2.INTER_NEAREST_EXACT)
    return Image.fromarray(to_eight_bit(cast(ImageArray, sample))).reduce(3)


def encode_thumbnail(picture: Image.Image, quality: int) -> bytes:
    file = io.BytesIO()
    picture.save(file, "JPEG", quality=quality)
    jpeg = file.getvalue()
    return jpeg[:2] + jpeg[jpeg.index(b"\xff\xdb") :]  # EXIF allows no JFIF segment here
