"""Update the XMP properties that count pixels, such as those by which viewers place a panorama on its sphere."""

import re
from collections.abc import Callable

ACROSS = rb"GPano:(?:CroppedArea(?:ImageWidth|Left)Pixels|FullPanoWidthPixels|LargestValidInteriorRect(?:Left|Width))"
DOWN = rb"GPano:(?:CroppedArea(?:ImageHeight|Top)Pixels|FullPanoHeightPixels|LargestValidInteriorRect(?:Top|Height))"
WIDTH, HEIGHT = rb"exif:PixelXDimension|tiff:ImageWidth", rb"exif:PixelYDimension|tiff:ImageLength"
REGIONS = rb"(?s)<mwg-rs:AppliedToDimensions\b(?:[^>]*/>|.*?</mwg-rs:AppliedToDimensions>)"
"""The image size that face regions refer to; the regions themselves are relative to it."""


def resized_xmp(xmp: bytes, width: int, height: int, across: float, down: float) -> bytes:
    """Return the packet for an image that was scaled by `across` and `down` to `width` x `height`."""

    def scaled(part: bytes, horizontal: bytes, vertical: bytes) -> bytes:
        return changed(changed(part, horizontal, lambda old: old * across), vertical, lambda old: old * down)

    xmp = re.sub(REGIONS, lambda found: scaled(found[0], b"stDim:w", b"stDim:h"), scaled(xmp, ACROSS, DOWN))
    return changed(changed(xmp, WIDTH, lambda _: width), HEIGHT, lambda _: height)


def changed(xmp: bytes, names: bytes, change: Callable[[float], float]) -> bytes:
    """Apply `change` to numeric properties, written as attributes or as elements. names: a regular expression."""
    pattern = rb"([\s<](?:" + names + rb")\s*(?:=\s*[\"']|>)\s*)(-?\d{1,9}(?:\.\d+)?)(?=\s*[\"'<])"
    return re.sub(pattern, lambda found: b"%s%d" % (found[1], round(change(float(found[2])))), xmp)
