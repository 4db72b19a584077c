"""Take an image as a program holds it, an array of one to four channels or a PIL image, and return it in kind."""

from dataclasses import replace
from typing import Any, TypeVar, cast

import numpy as np
from numpy.typing import NDArray
from PIL import Image

from image_core.errors import MediaError
from osediff_video.images.decode import decode_pixels
from osediff_video.images.image_file import ImageFile, pixels_of
from osediff_video.types import ImageArray, Plane

Held = TypeVar("Held", ImageArray, Image.Image)

EXPECTED = "expected uint8 or uint16 of shape (H, W) for grey, (H, W, 3) for RGB or (H, W, 4) for RGBA, or a PIL image"


def take_image(held: object, name: str) -> ImageFile:
    """Return a copy as RGB and alpha. name: what errors call it. Raises MediaError."""
    if isinstance(held, Image.Image):
        return take_pil_image(held, name)
    if not isinstance(held, np.ndarray):
        raise MediaError(f"{name}: is a {type(held).__name__}; {EXPECTED}")
    has_channels = held.ndim == 2 or (held.ndim == 3 and held.shape[2] <= 4)
    if not has_channels or held.dtype not in (np.uint8, np.uint16) or not held.size:
        raise MediaError(f"{name}: has shape {held.shape} and type {held.dtype}; {EXPECTED}")
    channels = np.atleast_3d(held)
    if channels.shape[2] in (2, 4):
        return copy_channels(channels[..., :-1], channels[..., -1])
    return copy_channels(channels, None)


def take_pil_image(held: Image.Image, name: str) -> ImageFile:
    if 0 in held.size:
        raise MediaError(f"{name}: has no pixels")
    decoded = decode_pixels(held.copy(), b"", None, [])  # a copy has no format, so no file's bytes are asked for
    pixels = copy_channels(np.atleast_3d(decoded.color), decoded.alpha)
    return replace(pixels, icc=decoded.icc, notes=tuple(decoded.notes))


def copy_channels(color: NDArray[Any], alpha: NDArray[Any] | None) -> ImageFile:
    """Return copies, since the caller may fill the same buffer with its next frame. color: (H, W, 1 or 3)."""
    image = np.array(np.broadcast_to(color, (*color.shape[:2], 3)), order="C")
    plane = None if alpha is None else cast(Plane, np.array(alpha, order="C"))
    return ImageFile(cast(ImageArray, image), plane, is_grey=color.shape[2] == 1)


def give_image(result: ImageFile, like: ImageArray | Image.Image) -> ImageArray | Image.Image:
    """Return a result as the kind of object that its source was. A PIL image keeps its colour profile and EXIF."""
    pixels = pixels_of(result)
    if pixels.shape[2] == 1 and (isinstance(like, Image.Image) or like.ndim == 2):
        pixels = pixels[..., 0]
    if not isinstance(like, Image.Image):
        return cast(ImageArray, pixels)
    image = Image.fromarray(pixels)
    info = {"icc_profile": result.icc, "exif": like.info.get("exif")}
    image.info = {key: value for key, value in info.items() if value}
    return image
