"""Read how an image file is turned upright, and its size, without decoding its pixels."""

import io
import warnings
from contextlib import suppress
from pathlib import Path

from PIL import Image

from image_core.errors import ImageError, ReadError
from image_core.storage.reading import read_input
from osediff_video.images import png
from osediff_video.images.decode import first_line, is_heic
from osediff_video.images.embedded import find_turn, read_blocks
from osediff_video.images.heic import is_turned
from osediff_video.images.pixel_limit import read_without_pixel_limit
from osediff_video.images.repair import repair
from osediff_video.images.tiff_samples import HEIGHT, WIDTH
from osediff_video.metadata.exif import parse_exif
from osediff_video.metadata.tiff_block import SIGNATURES, TiffBlock
from osediff_video.metadata.tiff_tags import XMP
from osediff_video.types import UPRIGHT, Orientation


def read_geometry(path: Path) -> tuple[Orientation, tuple[int, int]]:
    """Return the turn that `read_image` applies, and the upright width and height. Raises ImageError."""
    try:
        with warnings.catch_warnings():
            warnings.simplefilter("ignore")  # what Pillow mutters of malformed metadata
            return read_without_pixel_limit(parse_geometry, read_input(path))
    except ReadError:
        raise
    except Exception as error:  # decoders of malformed files raise what they happen to meet
        raise ImageError(f"{path}: not a readable image: {first_line(error)}") from error


def parse_geometry(data: bytes) -> tuple[Orientation, tuple[int, int]]:
    if is_heic(data):
        import pillow_heif

        opened = pillow_heif.open_heif(data)
        turn = find_block_turn(opened.info.get("exif"), opened.info.get("xmp")) if is_turned(data) else UPRIGHT
        return turn, opened.size
    if data.startswith(SIGNATURES):
        return read_tiff_geometry(TiffBlock.view(data))
    with Image.open(io.BytesIO(repair(data))) as image:
        chunks = list(png.chunks(data)) if image.format == "PNG" else []
        block, _, metadata = read_blocks(image, data, chunks)
        turn = find_block_turn(image.info.get("exif") if image.format == "AVIF" else block, metadata.xmp)
        return turn, image.size[::-1] if turn.transpose else image.size


def read_tiff_geometry(file: TiffBlock) -> tuple[Orientation, tuple[int, int]]:
    turn = find_turn(file, file.get_bytes("main", XMP))
    size = file.get_integer("main", WIDTH), file.get_integer("main", HEIGHT)
    return turn, size[::-1] if turn.transpose else size


def find_block_turn(exif: bytes | None, xmp: bytes | None) -> Orientation:
    with suppress(ValueError):
        return find_turn(parse_exif(exif), xmp)
    return find_turn(None, xmp)
