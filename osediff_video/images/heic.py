"""Read HEIC, as iPhones and many cameras store photos, through the library pillow-heif (extra heic)."""

import re
import struct
from collections.abc import Mapping
from dataclasses import replace
from typing import Any, cast

import numpy as np

from image_core.device.installation import import_complaint
from osediff_video.images.decoded import Decoded, check_memory
from osediff_video.images.edges import unpremultiplied
from osediff_video.images.embedded import find_turn, parse_block, turn_metadata
from osediff_video.images.metadata import Metadata
from osediff_video.images.phone import GAIN_MAP, MOVING_PART, find_attached
from osediff_video.images.sampling import OF_HEIC
from osediff_video.types import UPRIGHT, ImageArray, Plane

PQ, HLG = 16, 18
"""Transfer functions of HDR, which no profile describes."""

HEAD_BYTES = 1 << 18
BT709 = 1
D50 = (0.9642, 1.0, 0.8249)
BRADFORD = np.array([[0.8951, 0.2664, -0.1614], [-0.7502, 1.7135, 0.0367], [0.0389, -0.0685, 1.0296]])
SRGB_CURVE = (2.4, 1 / 1.055, 0.055 / 1.055, 1 / 12.92, 0.04045)


def decode_heic(data: bytes, page: int | None = None) -> Decoded:
    """Decode the main image of a HEIC or one of its `pages`, upright as the library gives it. Raises ValueError."""
    try:
        import pillow_heif
    except ImportError as error:
        raise ValueError(
            f"HEIC: {import_complaint(error, 'heic')}; or convert it to PNG first, for example with "
            "`heif-convert IN.heic OUT.png`"
        ) from error
    file = pillow_heif.open_heif(data, convert_hdr_to_8bit=False)
    opened = file[file.primary_index if page is None else page]
    check_memory(*opened.size)
    pixels, info = np.asarray(opened), opened.info
    if pixels.dtype == np.uint16:
        pixels = whole_range(pixels, info["bit_depth"])
    alpha = cast(Plane, pixels[..., -1]) if opened.has_alpha else None
    result = Decoded(cast(ImageArray, pixels[..., :-1] if opened.has_alpha else pixels), alpha)
    result.sampling = OF_HEIC.get(info.get("chroma", 420), "4:2:0")
    if alpha is not None and opened.premultiplied_alpha:
        result.color = cast(ImageArray, unpremultiplied(result.color, alpha))
    if page is None:
        result.pages = tuple(index for index in range(len(file)) if index != file.primary_index)
    if result.color.ndim == 3 and result.color.shape[2] == 1:
        result.color = result.color[..., 0]
    xmp = info.get("xmp") or None
    known = [GAIN_MAP] if any("gainmap" in str(kind).lower() for kind in info.get("aux", ())) else []
    known += [MOVING_PART] if b"mpvd" in data else []
    known += ["its depth map"] if info.get("depth_images") else []
    result.metadata = Metadata(xmp=xmp, attached=find_attached(data, xmp, True, tuple(known)))
    result.exif = info.get("exif") or None
    block = parse_block(result)
    turn_metadata(result, block, find_turn(block, xmp) if is_turned(data) else UPRIGHT)
    result.icc = info.get("icc_profile") or None
    if result.icc is None and result.color.ndim == 3:
        describe_colors(result, info.get("nclx_profile") or {})
    return result


def whole_range(pixels: np.ndarray, bits: int) -> np.ndarray:
    """Scale samples of so many bits, which the library puts at the top of 16, to all of them."""
    most = (1 << bits) - 1
    return (((pixels >> (16 - bits)).astype(np.uint32) * 65535 + most // 2) // most).astype(np.uint16)


def is_turned(data: bytes) -> bool:
    """Return whether the file has a box that rotates or mirrors it; its EXIF orientation only repeats that."""
    return re.search(rb"\0\0\0\x09(?:irot[\1-\3]|imir)", data[:HEAD_BYTES]) is not None


def describe_colors(result: Decoded, said: Mapping[str, Any]) -> None:
    """Give an image without a profile one that means what its codes do, or PNG's own chunk for HDR."""
    primaries, transfer = said.get("color_primaries", BT709), said.get("transfer_characteristics", 13)
    if transfer in (PQ, HLG):
        chunk = (b"cICP", bytes((primaries, transfer, 0, 1)))
        result.metadata = replace(result.metadata, colors=(chunk,))
    elif primaries not in (BT709, 2):  # 2 is unknown
        points = [
            (said[f"color_primary_{name}_x"], said[f"color_primary_{name}_y"]) for name in ("red", "green", "blue")
        ]
        white = said["color_primary_white_x"], said["color_primary_white_y"]
        result.icc = make_profile(points, white)


def make_profile(primaries: list[tuple[float, float]], white: tuple[float, float]) -> bytes:
    """Return an ICC profile of these primaries, (x, y) each, with the curve of sRGB.

    ICC.1:2022, "Three-component matrix-based profiles"; white is adapted to D50 by Bradford.
    """
    columns = np.array([[x / y, 1, (1 - x - y) / y] for x, y in primaries]).T
    light = np.array([white[0] / white[1], 1, (1 - sum(white)) / white[1]])
    adapted = np.linalg.inv(BRADFORD) @ np.diag((BRADFORD @ D50) / (BRADFORD @ light)) @ BRADFORD
    matrix = adapted @ (columns * np.linalg.solve(columns, light))

    def fixed(*values: float) -> bytes:
        return struct.pack(f">{len(values)}i", *(round(value * 65536) for value in values))

    text = "RGB of a photo".encode("utf-16-be")
    name = b"mluc" + struct.pack(">IIIHHII", 0, 1, 12, 0x656E, 0x5553, len(text), 28) + text
    curve = b"para" + struct.pack(">IHH", 0, 3, 0) + fixed(*SRGB_CURVE)
    tags = {b"desc": name, b"cprt": name, b"wtpt": b"XYZ \0\0\0\0" + fixed(*D50)}
    tags |= {sign + b"XYZ": b"XYZ \0\0\0\0" + fixed(*matrix[:, i]) for i, sign in enumerate((b"r", b"g", b"b"))}
    tags |= {sign + b"TRC": curve for sign in (b"r", b"g", b"b")}
    table, body, start = b"", b"", 132 + 12 * len(tags)
    for sign, tag in tags.items():
        table += struct.pack(">4sII", sign, start + len(body), len(tag))
        body += tag + bytes(-len(tag) % 4)
    head = struct.pack(">I4xI4s4s4s12x4s", start + len(body), 0x04300000, b"mntr", b"RGB ", b"XYZ ", b"acsp")
    return head + bytes(28) + fixed(*D50) + bytes(48) + struct.pack(">I", len(tags)) + table + body
