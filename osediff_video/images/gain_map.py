"""Turn or crop the HDR gain map of a JPEG, with the image that it belongs to."""

import io
import re
from collections.abc import Callable
from dataclasses import replace

import numpy as np
from PIL import Image

from osediff_video.images.multi_picture import appended_images, segments
from osediff_video.images.phone import GAIN_MAP, Attached
from osediff_video.types import UPRIGHT, Orientation

APP1, APP2 = 0xE1, 0xE2
LENGTH = rb"(Item:Length(?:=[\"']|>))%d\b"
"""Where the XMP of the main image states the size of a part."""


type Change = Callable[[Image.Image], Image.Image]


def turn_gain_map(attached: Attached, xmp: bytes | None, turn: Orientation) -> tuple[Attached, bytes | None]:
    """Do as `change_gain_map` for an image that was turned."""
    if turn == UPRIGHT:
        return attached, xmp
    return change_gain_map(attached, xmp, lambda picture: Image.fromarray(turn(np.asarray(picture))))


def change_gain_map(attached: Attached, xmp: bytes | None, change: Change) -> tuple[Attached, bytes | None]:
    """Return what lies behind an image with its images changed, and the XMP with their new lengths.

    A gain map that cannot be decoded is left out.
    """
    if GAIN_MAP not in attached.names:
        return attached, xmp
    left_out = Attached(attached.names, video=attached.video), xmp
    if not (images := appended_images(attached.data)):
        return left_out
    data = attached.data
    for start, end in reversed(images):
        try:
            changed = change_jpeg(data[start:end], change)
        except OSError, ValueError:
            return left_out
        data = data[:start] + changed + data[end:]
        xmp = xmp and re.sub(LENGTH % (end - start), rb"\g<1>%d" % len(changed), xmp)
    return replace(attached, data=data), xmp


def change_jpeg(data: bytes, change: Change) -> bytes:
    """Return a JPEG changed, with the segments that say what its values mean, and without EXIF's orientation."""
    described = (data[start:end] for marker, start, end in segments(data) if marker in (APP1, APP2))
    kept = b"".join(segment for segment in described if not segment.startswith(b"Exif", 4))
    file = io.BytesIO()
    with Image.open(io.BytesIO(data), formats=["JPEG"]) as opened:
        change(opened).save(file, "JPEG", quality=98, subsampling=0, extra=kept)
    return file.getvalue()
