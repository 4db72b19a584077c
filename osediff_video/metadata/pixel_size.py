"""Keep the scale of maps and micrographs true when their pixels get smaller: GeoTIFF, ImageJ, OME and Aperio."""

import re
import struct
from collections.abc import Callable

import numpy as np
from numpy.typing import NDArray

from osediff_video.metadata.tiff_block import Field, TiffBlock

DOUBLE = 12
DESCRIPTION = 270
PIXEL_SCALE = 33550
TIE_POINTS = 33922
TRANSFORMATION = 34264
GEO_KEYS = 34735
RPC = 50844
RASTER_TYPE = 1025
PIXEL_IS_POINT = 2
"""Tags, a key and its value (OGC GeoTIFF 1.1)."""

NUMBER = rb"([-+]?\d+(?:\.\d*)?(?:[eE][-+]?\d+)?)"
IN_DESCRIPTION = {
    b"ImageJ=": [(rb"\nxorigin=", 0, 1), (rb"\nyorigin=", 1, 1)],
    b"<OME": [(rb' SizeX="', 0, 1), (rb' SizeY="', 1, 1), (rb' PhysicalSizeX="', 0, -1), (rb' PhysicalSizeY="', 1, -1)],
    b"Aperio": [(rb"\|MPP = ", 0, -1)],
}
"""By a program's mark: the text before each number, its axis, and the power of the factor that scales it."""

Doubles = NDArray[np.float64]


def has_imagej_scale(block: TiffBlock) -> bool:
    """Return whether a resolution without a unit has one in the description."""
    return block.get_bytes("main", DESCRIPTION).startswith(b"ImageJ=")


def resize_pixels(block: TiffBlock, factors: tuple[float, float]) -> None:
    """Patch the tags that tie pixels to the world. factors: across and down."""
    scale = np.array(factors)
    keys = block.get_integers("main", GEO_KEYS)
    is_point = (RASTER_TYPE, 0, 1, PIXEL_IS_POINT) in (keys[at : at + 4] for at in range(4, len(keys), 4))
    shift = (scale - 1) / 2 if is_point else np.zeros(2)  # the new place of a pixel's centre

    def resize_scale(values: Doubles) -> None:
        values[:2] /= scale

    def move_tie_points(values: Doubles) -> None:
        points = values.reshape(-1, 6)
        points[:, :2] = points[:, :2] * scale + shift

    def resize_matrix(values: Doubles) -> None:
        matrix = values.reshape(4, 4)
        matrix[:, :2] /= scale
        matrix[:, 3] -= matrix[:, :2] @ shift

    def resize_camera(values: Doubles) -> None:
        values[2:4] = (values[2:4] + 0.5) * scale[::-1] - 0.5  # line, then sample
        values[7:9] *= scale[::-1]

    patch_doubles(block, PIXEL_SCALE, 3, resize_scale)
    patch_doubles(block, TIE_POINTS, 6, move_tie_points)
    patch_doubles(block, TRANSFORMATION, 16, resize_matrix)
    patch_doubles(block, RPC, 92, resize_camera)
    patch_description(block, factors)


def remove_georeference(block: TiffBlock) -> bool:
    """Remove the tags that place pixels on a map, and return whether there were any."""
    entries = block.list_entries("main")
    kept = [entry for entry in entries if entry.tag not in (PIXEL_SCALE, TIE_POINTS, TRANSFORMATION, RPC)]
    if len(kept) < len(entries):
        block.keep_entries("main", kept)
    return len(kept) < len(entries)


def patch_doubles(block: TiffBlock, tag: int, group: int, change: Callable[[Doubles], None]) -> None:
    """Change the numbers of a tag that holds groups of so many. Only tie points come in several."""
    entry = block.find("main", tag)
    data = block.get_bytes("main", tag)
    groups, rest = divmod(len(data), group * struct.calcsize("d"))
    if entry is None or entry.kind != DOUBLE or rest or not groups or (groups > 1 and tag != TIE_POINTS):
        return
    values = np.frombuffer(data, f"{block.order}f8").copy()
    with np.errstate(all="ignore"):  # a damaged tag stays damaged
        change(values)
    block.update("main", Field(tag, DOUBLE, values.tobytes()))


def patch_description(block: TiffBlock, factors: tuple[float, float]) -> None:
    entry = block.find("main", DESCRIPTION)
    text = original = block.get_bytes("main", DESCRIPTION)
    for mark, numbers in IN_DESCRIPTION.items():
        for label, axis, power in numbers if mark in original else ():
            text = scale_numbers(text, label, factors[axis] ** power)
    if entry and text != original:
        block.update("main", Field(DESCRIPTION, entry.kind, text))


def scale_numbers(text: bytes, label: bytes, factor: float) -> bytes:
    return re.sub(b"(%s)%s" % (label, NUMBER), lambda found: b"%s%.10g" % (found[1], float(found[2]) * factor), text)
