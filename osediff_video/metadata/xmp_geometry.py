"""Update the XMP properties that refer to the pixels: orientation, sizes, panoramas and face regions."""

from functools import partial

from osediff_video.metadata.xmp import Names, format_number, in_any_encoding, parse_number, to_utf8
from osediff_video.types import UPRIGHT, Orientation

ORIENTATIONS = {
    2: Orientation(False, True, False),
    3: Orientation(False, True, True),
    4: Orientation(False, False, True),
    5: Orientation(True, False, False),
    6: Orientation(True, True, False),
    7: Orientation(True, True, True),
    8: Orientation(True, False, True),
}
"""What the values of the orientation tag ask for, in EXIF and XMP."""

PANORAMA = (
    "GPano:(?:CroppedArea(?:ImageWidth|Left)Pixels|FullPanoWidthPixels|LargestValidInteriorRect(?:Left|Width))",
    "GPano:(?:CroppedArea(?:ImageHeight|Top)Pixels|FullPanoHeightPixels|LargestValidInteriorRect(?:Top|Height))",
)
"""The pixel counts by which viewers place a panorama on its sphere: across and down."""

SIZES = ("exif:PixelXDimension", "tiff:ImageWidth"), ("exif:PixelYDimension", "tiff:ImageLength")
RESOLUTIONS = "tiff:XResolution", "tiff:YResolution"
REGION_LISTS = {
    "mwg-rs": ("stDim", "stArea", "Area"),
    "acdsee-rs": ("acdsee-stDim", "acdsee-stArea", "(?:DLY|ALG)Area"),
}
"""Lists of regions that are given by their centres: the prefixes of their dimensions and areas, and an area's name."""

EDITOR_CROP = r"crs:(?:HasCrop|Crop\w+)"

Size = tuple[float, float]
Box = tuple[float, float, float, float]
"""x, y, width and height."""


def read_orientation(xmp: bytes) -> int:
    """Return the orientation that a packet states, or 0."""
    xmp = to_utf8(xmp)
    return round(Names(xmp).get_number(xmp, "tiff:Orientation") or 0)


@in_any_encoding
def set_orientation(xmp: bytes, value: int) -> bytes:
    return Names(xmp).set_number(xmp, "tiff:Orientation", value)


@in_any_encoding
def turn_xmp(xmp: bytes, turn: Orientation, stored: tuple[int, int]) -> bytes:
    """Return the packet for an image that was turned upright. stored: its width and height before."""
    xmp = set_orientation(xmp, 1)
    if turn == UPRIGHT:
        return xmp
    names = Names(xmp)
    for prefix in REGION_LISTS:
        xmp = names.change_element(xmp, f"{prefix}:Regions", partial(turn_regions, names, prefix, turn, stored))
    xmp = names.change_text(xmp, "MPReg:Rectangle", partial(turn_rectangle, turn))
    xmp = names.change_element(xmp, "Iptc4xmpExt:RegionBoundary", partial(turn_boundary, names, turn, stored))
    return names.remove(turn_editor_crop(names, turn, xmp), "xmp:Thumbnails")


@in_any_encoding
def remove_regions(xmp: bytes) -> bytes:
    """Return the packet without the places of faces and objects. Keywords with the same names stay."""
    names = Names(xmp)
    for name in (*(f"{prefix}:Regions" for prefix in REGION_LISTS), "MPReg:Rectangle", "Iptc4xmpExt:RegionBoundary"):
        xmp = names.remove(xmp, name)
    return xmp


@in_any_encoding
def remove_editor_crop(xmp: bytes) -> bytes:
    return Names(xmp).remove(xmp, EDITOR_CROP)


@in_any_encoding
def remove_panorama(xmp: bytes) -> bytes:
    return Names(xmp).remove(xmp, r"GPano:\w+")


def turn_box(box: Box, turn: Orientation, extent: Size = (1, 1), is_centred: bool = False) -> Box:
    """Return a box on the upright image. extent: of the stored image. is_centred: x and y are not its corner."""
    x, y, width, height = box
    if turn.transpose:
        y, x, height, width = box
        extent = extent[::-1]
    if turn.mirror_x:
        x = extent[0] - x - (0 if is_centred else width)
    if turn.mirror_y:
        y = extent[1] - y - (0 if is_centred else height)
    return x, y, width, height


def turn_properties(
    names: Names, xmp: bytes, keys: list[str], turn: Orientation, extent: Size, is_centred: bool
) -> bytes:
    """Turn the box that four properties state. A point or a circle has no width and height."""
    x, y, width, height = (names.get_number(xmp, key) for key in keys)
    if x is None or y is None:
        return xmp
    for key, value in zip(keys, turn_box((x, y, width or 0, height or 0), turn, extent, is_centred), strict=True):
        xmp = names.set_number(xmp, key, value)
    return xmp


def turn_regions(names: Names, prefix: str, turn: Orientation, stored: tuple[int, int], regions: bytes) -> bytes:
    """Turn the regions of the Metadata Working Group or of ACDSee, which refer to the stored image."""
    dimensions, area, element = REGION_LISTS[prefix]
    width = names.get_number(regions, f"{dimensions}:w")
    height = names.get_number(regions, f"{dimensions}:h")
    if turn.transpose and width and height:
        if (width - height) * (stored[0] - stored[1]) < 0:  # they were marked on the upright image
            return regions
        regions = names.set_number(regions, f"{dimensions}:w", height)
        regions = names.set_number(regions, f"{dimensions}:h", width)
    keys = [f"{area}:{key}" for key in "xywh"]
    return names.change_element(
        regions, f"{prefix}:{element}", lambda found: turn_properties(names, found, keys, turn, (1, 1), True)
    )


def turn_editor_crop(names: Names, turn: Orientation, xmp: bytes) -> bytes:
    """Turn Lightroom's crop, which refers to the stored pixels until it is applied. A tilted one is removed."""
    keys = [f"crs:Crop{side}" for side in ("Left", "Top", "Right", "Bottom")]
    left, top, right, bottom = (names.get_number(xmp, key) for key in keys)
    is_applied = names.get_text(xmp, "crs:AlreadyApplied") == b"True"
    if is_applied or left is None or top is None or right is None or bottom is None:
        return xmp
    if names.get_number(xmp, "crs:CropAngle"):
        return names.remove(xmp, EDITOR_CROP)
    x, y, width, height = turn_box((left, top, right - left, bottom - top), turn)
    for key, value in zip(keys, (x, y, x + width, y + height), strict=True):
        xmp = names.set_number(xmp, key, value)
    return xmp


def turn_rectangle(turn: Orientation, text: bytes) -> bytes:
    """Turn a person's rectangle as Windows writes it: "x, y, width, height"."""
    values = [parse_number(part) for part in text.split(b",")]
    if len(values) != 4 or None in values:
        return text
    x, y, width, height = (value or 0 for value in values)
    return b", ".join(map(format_number, turn_box((x, y, width, height), turn)))


def turn_boundary(names: Names, turn: Orientation, stored: tuple[int, int], boundary: bytes) -> bytes:
    """Turn an IPTC image region: a rectangle, a circle, or each vertex of a polygon."""
    is_in_pixels = names.get_text(boundary, "Iptc4xmpExt:rbUnit") == b"pixel"
    extent = stored if is_in_pixels else (1, 1)
    if turn.transpose and not is_in_pixels:  # a radius is a share of the width
        boundary = names.change_number(boundary, "Iptc4xmpExt:rbRx", lambda radius: radius * stored[0] / stored[1])
    keys = [f"Iptc4xmpExt:rb{key}" for key in "XYWH"]
    parts = boundary.split(b"<rdf:li")
    return b"<rdf:li".join(turn_properties(names, part, keys, turn, extent, False) for part in parts)


@in_any_encoding
def resize_xmp(xmp: bytes, size: tuple[int, int], factors: Size) -> bytes:
    """Return the packet for an image that was scaled to this width and height. factors: across and down."""
    names = Names(xmp)
    for axis in (0, 1):
        xmp = resize_axis(names, xmp, axis, size[axis], factors[axis])
    return xmp


def resize_axis(names: Names, xmp: bytes, axis: int, side: int, factor: float) -> bytes:
    letter = "wh"[axis]

    def scale(part: bytes, name: str) -> bytes:
        return names.change_number(part, name, lambda old: round(old * factor))

    def scale_boundary(boundary: bytes) -> bytes:
        if names.get_text(boundary, "Iptc4xmpExt:rbUnit") != b"pixel":
            return boundary
        return scale(boundary, ("Iptc4xmpExt:rb(?:X|W|Rx)", "Iptc4xmpExt:rb(?:Y|H)")[axis])

    for name in SIZES[axis]:
        xmp = names.set_number(xmp, name, side)
    xmp = scale(xmp, PANORAMA[axis])
    xmp = names.change_number(xmp, RESOLUTIONS[axis], lambda old: old * factor)
    for prefix, (dimensions, _, _) in REGION_LISTS.items():
        xmp = names.change_element(xmp, f"{prefix}:AppliedToDimensions", partial(scale, name=f"{dimensions}:{letter}"))
    xmp = names.change_element(xmp, "Iptc4xmpExt:RegionBoundary", scale_boundary)
    return names.change_element(
        xmp, "xmpDM:videoFrameSize", partial(names.set_number, name=f"stDim:{letter}", value=side)
    )
