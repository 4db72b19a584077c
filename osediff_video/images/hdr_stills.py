"""Read and write the tags of HDR and wide-gamut images, and map their colours to sRGB."""

import re
import struct
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from functools import reduce
from pathlib import Path
from typing import Any, cast

import numpy as np
from numpy.typing import NDArray

from image_core.images import strips
from image_core.storage.reading import open_input
from osediff_video.images import png
from osediff_video.types import ColorTags, ImageArray
from osediff_video.types.color import BT709, BT2020, HLG, PQ, RGB, SRGB, UNSAID

SRGB_TAGS = ColorTags(RGB, BT709, SRGB, True)
AVIF_HEAD_BYTES = 1 << 16

LINEAR = 8
TRANSFERS = {PQ: "HDR (PQ)", HLG: "HDR (HLG)", LINEAR: "linear light"}
P3 = ((0.680, 0.320), (0.265, 0.690), (0.150, 0.060))
WIDE = {BT2020: ((0.708, 0.292), (0.170, 0.797), (0.131, 0.046)), 11: P3, 12: P3}
"""Chromaticities of red, green and blue, by primaries of ITU-T H.273. Those of SD video pass for sRGB."""

NARROW, D65 = ((0.64, 0.33), (0.30, 0.60), (0.15, 0.06)), (0.3127, 0.3290)

WHITE_NITS = 203
"""Diffuse white of HDR (ITU-R BT.2408)."""

KNEE = 0.7
"""Light below this share of white is kept; all above it is compressed into the rest."""


def is_like_srgb(color: ColorTags) -> bool:
    """Return whether a viewer that assumes sRGB shows these colours about right."""
    return color.transfer not in TRANSFERS and color.primaries not in WIDE


def tag_color(color: ColorTags) -> tuple[png.Chunk, ...]:
    """Return the PNG chunk that states the colours of a frame; none for those that pass for sRGB."""
    if is_like_srgb(color):
        return ()
    transfer = BT709 if color.transfer == UNSAID else color.transfer
    return ((b"cICP", bytes((choose_primaries(color), transfer, 0, 1))),)


def parse_color(chunks: Iterable[png.Chunk]) -> ColorTags | None:
    """Return what a cICP chunk says, which overrides a profile (PNG, third edition, 4.3); None without one."""
    body = next((body for kind, body in chunks if kind == b"cICP" and len(body) == 4), None)
    return None if body is None else ColorTags(RGB, body[0], body[1], bool(body[3]))


def read_avif_hdr(data: bytes) -> tuple[png.Chunk, ...]:
    """Return the PNG chunk that states the colours of an HDR AVIF. Pillow does not report them."""
    box = re.search(rb"colrnclx(.{4})", data, re.DOTALL)
    if box is None:
        return ()
    primaries, transfer = struct.unpack("xBxB", box[1])
    if transfer not in (PQ, HLG):
        return ()
    return ((b"cICP", bytes((primaries, transfer, 0, 1))),)


def stated_color(path: Path) -> ColorTags:
    """Return the colours of an image file as a frame: sRGB, unless a PNG or an AVIF says HDR or wide gamut."""
    color = tagged_color(path)
    return SRGB_TAGS if color is None or is_like_srgb(color) else replace(color, full_range=True)


def tagged_color(path: Path) -> ColorTags | None:
    """Return the colours that a PNG or an HDR AVIF states; None for other files."""
    with suppress(OSError), open_input(path) as file:  # damage is reported when the frame is read
        start = file.read(len(png.SIGNATURE))
        if start[4:] == b"ftyp":
            return parse_color(read_avif_hdr(file.read(AVIF_HEAD_BYTES)))
        while start == png.SIGNATURE and (head := file.read(8))[4:] not in (b"", b"IDAT"):
            if head == b"\0\0\0\4cICP":
                return parse_color([(b"cICP", file.read(4))])
            file.seek(int.from_bytes(head[:4]) + 4, 1)
    return None


def to_full_range(image: ImageArray) -> ImageArray:
    """Return RGB whose black and white lie at 16 and 235 of 256 with them at the ends of its dtype."""
    top = np.iinfo(image.dtype).max
    levels = (np.arange(top + 1) / ((top + 1) / 256) - 16) / 219
    return cast(ImageArray, np.rint(levels.clip(0, 1) * top).astype(image.dtype)[image])


def choose_primaries(color: ColorTags) -> int:
    if color.primaries != UNSAID:
        return color.primaries
    return BT2020 if color.is_hdr else BT709


def to_srgb(image: ImageArray, color: ColorTags) -> ImageArray:
    """Return RGB (H, W, 3) of these colours as sRGB of the same dtype; HDR is tone-mapped."""
    if is_like_srgb(color):
        return image
    top = np.iinfo(image.dtype).max
    table = decode_transfer(np.arange(top + 1) / top, color.transfer).astype(np.float32)
    result = np.empty_like(image, order="C")
    for rows in strips(*image.shape[:2]):
        result[rows] = np.rint(map_light(table[image[rows]], color) * top)
    return result


def map_light(light: NDArray[Any], color: ColorTags) -> NDArray[Any]:
    """Return linear light of these colours as the signal of sRGB, from 0 to 1."""
    if color.transfer == HLG:  # the system gamma of 1.2 on a display of 1000 nits (ITU-R BT.2100)
        luma_weights = np.array([0.2627, 0.6780, 0.0593], np.float32)
        light *= (light @ luma_weights)[..., None] ** 0.2 * (1000 / WHITE_NITS)
    gamut = np.linalg.solve(to_xyz(NARROW), to_xyz(WIDE.get(choose_primaries(color), NARROW)))
    light = np.maximum(light @ gamut.T.astype(np.float32), 0)
    if color.is_hdr:  # by the largest channel, which keeps the hue
        over = np.maximum(reduce(np.maximum, np.split(light, 3, axis=-1)) - KNEE, 0)
        light *= (KNEE + over * (1 - KNEE) / (over + 1 - KNEE)) / (KNEE + over)
    light = np.minimum(light, 1)
    return np.where(light < 0.0031308, 12.92 * light, 1.055 * light ** (1 / 2.4) - 0.055)


def decode_transfer(signal: NDArray[Any], transfer: int) -> NDArray[Any]:
    """Return linear light with white at 1; for HLG that of the scene, with its peak at 1."""
    if transfer == PQ:  # SMPTE ST 2084
        power = signal ** (32 / 2523)
        light = (np.maximum(power - 107 / 128, 0) / (2413 / 128 - 2392 / 128 * power)) ** (8192 / 1305)
        return cast(NDArray[Any], light * 10000 / WHITE_NITS)
    if transfer == HLG:
        return np.where(signal <= 0.5, signal**2 / 3, (np.exp((signal - 0.55991073) / 0.17883277) + 0.28466892) / 12)
    if transfer == LINEAR:
        return signal
    # SDR video is shown like sRGB on a computer, so its greys stay as they are
    return np.where(signal < 0.04045, signal / 12.92, ((signal + 0.055) / 1.055) ** 2.4)


def to_xyz(primaries: tuple[tuple[float, float], ...]) -> NDArray[np.float64]:
    """Return the matrix from linear RGB to CIE XYZ, with the white of D65."""
    points = np.array([(x / y, 1, (1 - x - y) / y) for x, y in (*primaries, D65)]).T
    columns = points[:, :3]
    white = points[:, 3]
    weights = np.linalg.solve(columns, white)
    return cast(NDArray[np.float64], columns * weights)
