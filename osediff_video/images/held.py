"""Take an image as a program holds it, an array, a tensor or a PIL image, and return it in kind."""

import copy
import struct
from dataclasses import replace
from typing import Any, cast

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from image_core.arrays.layouts import count_channels, give_samples, is_array, is_tensor, take_samples
from image_core.arrays.placement import split_channels, to_host
from image_core.errors import MediaError
from osediff_video.images.decode import decode_pixels
from osediff_video.images.decoded import check_memory
from osediff_video.images.deep import WHITE
from osediff_video.images.image_file import ImageFile, pixels_of, redraw_exif
from osediff_video.metadata.exif import pack_exif, parse_exif
from osediff_video.metadata.tiff_tags import extract_exif
from osediff_video.opencv import merge_planes
from osediff_video.types import ImageArray, Plane

EXPECTED = (
    "expected an array with its channels last, (H, W) for grey, (H, W, 3) for RGB or (H, W, 4) for RGBA; a tensor "
    "(C, H, W) or (H, W, C) of up to 4 channels; a batch of either, a PIL image or an av.VideoFrame"
)

EXIF_ERRORS = (SyntaxError, ValueError, TypeError, AttributeError, LookupError, ArithmeticError, OSError, struct.error)
"""What Pillow raises when it reads or writes malformed EXIF."""


def take_image(held: Any, name: str) -> ImageFile:
    """Return a copy as RGB and alpha. name: what errors call it. Raises MediaError."""
    if isinstance(held, Image.Image):
        return take_pil_image(held, name)
    if not is_array(held):
        raise MediaError(f"{name}: is a {type(held).__name__}; {EXPECTED}")
    array = held[..., None] if held.ndim == 2 and not is_tensor(held) else held
    if array.ndim != 3 or count_channels(array) > 4 or 0 in array.shape:
        raise MediaError(f"{name}: has shape {tuple(held.shape)}; {EXPECTED}")
    try:
        channels = take_samples(array, name)
    except ValueError as error:
        raise MediaError(str(error)) from error
    if channels.shape[2] in (2, 4):
        return copy_channels(channels[..., :-1], channels[..., -1])
    return copy_channels(channels, None)


def take_pil_image(held: Image.Image, name: str) -> ImageFile:
    if 0 in held.size:
        raise MediaError(f"{name}: has no pixels")
    try:
        check_memory(*held.size)
    except ValueError as error:
        raise MediaError(f"{name}: {error}") from error
    image = held.copy()  # a copy has no format, so no file's bytes are asked for
    if image.mode == "I" and fits_sixteen_bits(np.asarray(image)):  # Pillow opens a 16-bit PGM in this mode
        image = image.convert("I;16")
    decoded = decode_pixels(image, b"", None, [])
    pixels = copy_channels(np.atleast_3d(decoded.color), decoded.alpha)
    if getattr(held, "n_frames", 1) > 1:
        decoded.notes.append("only the current frame or page is upscaled; pass a path to get all")
    return replace(pixels, icc=decoded.icc, notes=tuple(decoded.notes))


def fits_sixteen_bits(values: NDArray[Any]) -> bool:
    return bool(values.min() >= 0 and values.max() <= WHITE)


def copy_channels(color: NDArray[Any], alpha: NDArray[Any] | None) -> ImageFile:
    """Return copies, since the caller may fill the same buffer with its next frame. color: (H, W, 1 or 3)."""
    rgb = np.broadcast_to(color, (*color.shape[:2], 3))
    is_planar = rgb[..., 0].flags.c_contiguous  # as tensors and grey are, which NumPy interleaves slowly
    image = merge_planes(split_channels(rgb)) if is_planar else np.array(rgb, order="C")
    plane = None if alpha is None else cast(Plane, np.array(alpha, order="C"))
    return ImageFile(cast(ImageArray, image), plane, is_grey=color.shape[2] == 1)


def is_batch(held: Any) -> bool:
    return is_array(held) and held.ndim == 4


def give_image(result: ImageFile, like: Any) -> Any:
    """Return a result as the kind of object that its source was. A PIL image keeps its colour profile and EXIF."""
    if is_array(like):
        samples = give_samples(pixels_of(result), like)
        return samples[..., 0] if like.ndim == 2 else samples
    result = replace(result, image=to_host(result.image))
    pixels = pixels_of(result)
    image = Image.fromarray(pixels[..., 0] if pixels.shape[2] == 1 else pixels)
    info = {"icc_profile": result.icc, "exif": carry_exif(like, result.image)}
    image.info = {key: value for key, value in info.items() if value}
    return image


def carry_exif(source: Image.Image, result: ImageArray) -> bytes | None:
    """Return the source's EXIF with the size and the thumbnail of the result. Malformed EXIF is only copied."""
    factors = result.shape[1] / source.width, result.shape[0] / source.height
    try:
        exif = read_exif(source)
        return exif and redraw_exif(exif, result, factors)
    except EXIF_ERRORS:
        return source.info.get("exif")


def read_exif(image: Image.Image) -> bytes | None:
    """Return what `getexif()` holds, which includes a TIFF's tags, an orientation in XMP and the caller's changes."""
    current = copy.copy(image.getexif())
    current.bigtiff = False  # EXIF has only the classic layout
    packed = current.tobytes()
    if stored := image.info.get("exif"):
        original = Image.Exif()
        original.load(stored)
        if original.tobytes() == packed:
            return cast(bytes, stored)  # rewriting would drop the thumbnail and break the offsets in maker notes
    block, _ = extract_exif(parse_exif(packed))
    return pack_exif(block) if block else None
