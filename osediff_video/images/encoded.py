"""Read the bytes of an image file that is in memory, and encode its result in the same format."""

from dataclasses import replace

from image_core.errors import OutputError
from osediff_video.images import dpx, exr, png
from osediff_video.images.decode import decode, first_line
from osediff_video.images.image_file import ImageFile, encode_image, reporting_damage, wrap_decoded
from osediff_video.images.pixel_limit import read_without_pixel_limit
from osediff_video.metadata.tiff_block import SIGNATURES

SUFFIXES: dict[bytes | tuple[bytes, ...], str] = {
    png.SIGNATURE: ".png",
    b"\xff\xd8": ".jpg",
    b"RIFF": ".webp",
    b"BM": ".bmp",
    SIGNATURES: ".tif",
    dpx.SIGNATURES: ".dpx",
    exr.SIGNATURE: ".exr",
}
"""The formats that can be written, by the first bytes of a file."""


def read_encoded(data: bytes, name: str) -> ImageFile:
    """Do as `read_image`, for the first page or frame. name: what errors call it. Raises ImageError."""
    with reporting_damage(name):
        file = wrap_decoded(read_without_pixel_limit(decode, data))
    attached = file.metadata.attached
    losses = {
        "only the first page is upscaled": file.pages,
        "only the first frame of the animation is upscaled": file.is_animated,
        "the video of the motion photo is left out": attached.video and not attached.data,
    }
    notes = [f"{loss}; pass a path to get all" for loss, applies in losses.items() if applies]
    return replace(file, notes=(*file.notes, *notes))


def choose_suffix(data: bytes) -> str:
    """Return the suffix of a file's format; that of PNG if it cannot be written."""
    if data[4:8] == b"ftyp" and b"avif" in data[8:40]:
        return ".avif"
    return next((suffix for start, suffix in SUFFIXES.items() if data.startswith(start)), ".png")


def encode_result(result: ImageFile, suffix: str) -> bytes:
    """Return the file of a `fitted` image. Raises OutputError."""
    try:
        return encode_image(result, suffix)
    except (OSError, ValueError) as error:
        raise OutputError(f"the result cannot be encoded as {suffix}: {first_line(error)}") from error
