"""Map linear light to the 16-bit code values that stages and networks take, and back.

The curve is that of a camera's log: linear around black, then 15 of 255 levels for each stop up to 16, and just enough
above that to tell all half floats apart. Those from 1/128 up come back exactly, and smaller ones within 4e-6.
Negative values, such as noise and colours outside the gamut, come back within 0.1 % and 2e-5 down to -16.
"""

from functools import cache
from typing import Any

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import strips
from osediff_video.images.hdr_stills import LINEAR, NARROW, SRGB_TAGS, decode_transfer, map_light, to_xyz
from osediff_video.types import ColorTags, ImageArray, Plane
from osediff_video.types.color import BT709, RGB

LARGEST = 65504
"""Of half floats."""
TOE = 0.02
BLACK = 7600
KNOTS = np.arcsinh(np.array([-LARGEST, -16, 0, 16, LARGEST]) / TOE)
CODES = (0, 400, BLACK, 48_400, 65535)

Primaries = tuple[tuple[float, float], ...]


@cache
def tabulate_codes() -> NDArray[np.uint16]:
    """Return the code value of each half float, by its bits. NaN is black."""
    with np.errstate(invalid="ignore"):
        light = np.nan_to_num(np.arange(65536, dtype=np.uint16).view(np.float16)).astype(np.float64)
    return np.rint(np.interp(np.arcsinh(light / TOE), KNOTS, CODES)).astype(np.uint16)


@cache
def tabulate_light(dtype: type) -> NDArray[Any]:
    return np.asarray(TOE * np.sinh(np.interp(np.arange(65536), CODES, KNOTS)), dtype)


def to_codes(light: NDArray[Any]) -> NDArray[Any]:
    """Return the code values of half or single floats."""
    with np.errstate(over="ignore", invalid="ignore"):
        halves = light.astype(np.float16, copy=False)
    return cv2.LUT(halves.view(np.uint16), tabulate_codes()).reshape(light.shape)


def to_light(codes: NDArray[Any], dtype: type = np.float32) -> NDArray[Any]:
    """Return code values as half or single floats."""
    table = tabulate_light(dtype)
    light = cv2.LUT(codes, table.view(np.uint16) if dtype is np.float16 else table)
    return light.view(dtype).reshape(codes.shape)


def to_srgb(codes: ImageArray, alpha: Plane | None, primaries: Primaries) -> ImageArray:
    """Return premultiplied RGB as straight sRGB of 16 bits, clipped at 1, as a compositor's viewer shows it."""
    gamut = np.linalg.solve(to_xyz(NARROW), to_xyz(primaries)).T.astype(np.float32)
    result = np.empty_like(codes, order="C")
    for rows in strips(*codes.shape[:2]):
        light = to_light(codes[rows]) @ gamut
        if alpha is not None:
            opacity = alpha[rows, :, None] / np.float32(65535)
            light /= np.where(opacity > 0, opacity, 1)
        result[rows] = np.rint(65535 * map_light(light, ColorTags(RGB, BT709, LINEAR, True)))
    return result


def from_srgb(image: ImageArray, alpha: Plane | None) -> ImageArray:
    """Return straight sRGB as the code values of premultiplied light."""
    white = np.iinfo(image.dtype).max
    light = decode_transfer(np.arange(white + 1) / white, SRGB_TAGS.transfer).astype(np.float32)[image]
    if alpha is not None:
        light *= alpha[..., None] / np.float32(white)
    return to_codes(light)
