"""Convert a picture for a format that holds less: transparency is composited, and HDR is tone-mapped.

Images, image sequences, animations and videos all go through `convert_picture`.
"""

from collections.abc import Iterable
from typing import NamedTuple, cast

import cv2
import numpy as np
from numpy.typing import NDArray

from image_core.images import get_white, strips
from image_core.upscalers.added_detail import ramp
from osediff_video.images.hdr_stills import SRGB_TAGS, TRANSFERS, decode_transfer, is_like_srgb, to_srgb
from osediff_video.types import ColorTags, ImageArray, Plane
from osediff_video.types.color import HLG


class Background(NamedTuple):
    """Hold a plain background. level: in sRGB, from 0 to 1. penalty: the share of outlines that it has to save."""

    name: str
    level: float
    penalty: float


WHITE = Background("white", 1.0, 0.0)
GREY = Background("grey", 0.5, 0.02)
BACKGROUNDS = (
    WHITE,
    Background("black", 0.0, 0.01),
    GREY,
    Background("light grey", 0.75, 0.03),
    Background("dark grey", 0.25, 0.03),
)

LEGIBLE = (35, 15)
"""The distances from the background, in CIELAB, at which an outline starts to fade and at which it is lost."""

CHROMA_WEIGHT = 0.2
"""Letters are read by their lightness: yellow on white is hard to read."""

MOST_OUTLINE_PX = 20_000
HLG_WHITE = 0.265
"""Diffuse white as a share of the scene's peak (ITU-R BT.2408)."""


def convert_picture(
    image: ImageArray, alpha: Plane | None, color: ColorTags, background: Background | None, keeps_color: bool = False
) -> ImageArray:
    """Return RGB in sRGB, unless `keeps_color`; on the background, if there is one and alpha."""
    if not keeps_color:
        image = to_srgb(image, color)
    if alpha is None or background is None:
        return image
    level = encode_level(background.level, color) if keeps_color else background.level
    return composite(image, alpha, level * get_white(image))


def flatten_picture(image: ImageArray, alpha: Plane | None, color: ColorTags = SRGB_TAGS) -> ImageArray:
    """Return one picture as opaque sRGB, on the background that suits it."""
    background = None if alpha is None else choose_background([(image, alpha)], color)
    return convert_picture(image, alpha, color, background)


def composite(image: ImageArray, alpha: Plane, level: float) -> ImageArray:
    """Blend code values, as browsers and editors do."""
    result = np.empty_like(image, order="C")
    for rows in strips(*alpha.shape):
        opacity = alpha[rows, :, None] * np.float32(1 / get_white(alpha))
        result[rows] = np.rint(level + opacity * (image[rows] - np.float32(level)))
    return result


def encode_level(level: float, color: ColorTags) -> float:
    """Return the signal of an sRGB grey in these colours, so that white is not the peak of HDR."""
    if color.transfer not in TRANSFERS:
        return level
    light = decode_transfer(np.array(level), SRGB_TAGS.transfer) * (HLG_WHITE if color.transfer == HLG else 1)
    signals = np.linspace(0, 1, 1024)
    return float(np.interp(light, decode_transfer(signals, color.transfer), signals))


def choose_background(pictures: Iterable[tuple[ImageArray, Plane]], color: ColorTags = SRGB_TAGS) -> Background | None:
    """Return the background that hides the fewest outlines of all pictures; None if all are wholly transparent."""
    hidden = []
    is_visible = False
    for image, alpha in pictures:
        is_visible = is_visible or bool(alpha.any())
        if (shares := measure_hidden(image, alpha, color)) is not None:
            hidden.append(shares)
    if not hidden:
        return WHITE if is_visible else None
    costs = np.mean(hidden, axis=0) + [background.penalty for background in BACKGROUNDS]
    return BACKGROUNDS[int(costs.argmin())]


def measure_hidden(image: ImageArray, alpha: Plane, color: ColorTags) -> NDArray[np.float64] | None:
    """Return the share of outlines that each background hides; None without any.

    An outline is a visible pixel at or next to which the background shows.
    """
    top = get_white(alpha)
    thinnest = cv2.erode(alpha, np.ones((3, 3), np.uint8))
    places = np.flatnonzero((alpha > 0) & (thinnest < top))
    if not len(places):
        return None
    if len(places) > MOST_OUTLINE_PX:
        places = np.random.default_rng(0).choice(places, MOST_OUTLINE_PX)
    outline = np.unravel_index(places, alpha.shape)
    weights = alpha[outline] / top * (1 - thinnest[outline] / top)
    colors = to_lab(to_srgb(image[outline][None], color)[0] / get_white(image))
    greys = to_lab(np.array([[background.level] * 3 for background in BACKGROUNDS]))
    distances = np.linalg.norm((colors[:, None] - greys) * (1, CHROMA_WEIGHT, CHROMA_WEIGHT), axis=2)
    return cast(NDArray[np.float64], np.average(ramp(distances, LEGIBLE), axis=0, weights=weights))


def to_lab(colors: NDArray[np.float64]) -> NDArray[np.float32]:
    return np.asarray(cv2.cvtColor(colors[None].astype(np.float32), cv2.COLOR_RGB2Lab)[0], np.float32)


def describe_compositing(background: Background | None, holder: str, remedy: str) -> str:
    """Return the note on transparency that a format cannot hold. holder: the format. remedy: what holds it."""
    done = f"the picture is put on {background.name}" if background else "it was all clear, so its hidden colours show"
    return f"transparency is lost, since {holder} cannot hold it: {done}; write {remedy} to keep it"


def describe_colors(color: ColorTags, suffix: str) -> str | None:
    """Return what becomes of the colours in an image format; None for ordinary ones."""
    if is_like_srgb(color):
        return None
    what = TRANSFERS.get(color.transfer, "wide-gamut colour")
    if suffix.lower() == ".png":
        return f"{what} is kept and tagged in the PNG (cICP); for viewers that ignore the tag write .jpg"
    done = "tone-mapped to SDR, with dimmer highlights" if color.is_hdr else "converted to sRGB"
    return f"{what} is {done}: {suffix} cannot state it; write .png to keep it"
