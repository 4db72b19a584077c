"""Turn the HDR gain map of a JPEG upright, with the image that it belongs to."""

import io
import re
from dataclasses import replace

import numpy as np
from PIL import Image

from osediff_video.images.multi_picture import appended_images, segments
from osediff_video.images.phone import GAIN_MAP, Attached
from osediff_video.types import UPRIGHT, Orientation

APP1, APP2 = 0xE1, 0xE2
LENGTH = rb"(Item:Length(?:=[\"']|>))%d\b"
"""Where the XMP of the main image states the size of a part."""


def turn_gain_map(attached: Attached, xmp: bytes | None, turn: Orientation) -> tuple[Attached, bytes | None]:
    """Return what lies behind an image with its images turned, and the XMP with their new lengths.

    A gain map that cannot be decoded is left out.
    """
    if turn == UPRIGHT or GAIN_MAP not in attached.names:
        return attached, xmp
    left_out = Attached(attached.names, video=attached.video), xmp
    if not (images := appended_images(attached.data)):
        return left_out
    data = attached.data
    for start, end in reversed(images):
        try:
            turned = turn_jpeg(data[start:end], turn)
        except OSError, ValueError:
            return left_out
        data = data[:start] + turned + data[end:]
        xmp = xmp and re.sub(LENGTH % (end - start), rb"\g<1>%d" % len(turned), xmp)
    return replace(attached, data=data), xmp


def turn_jpeg(data: bytes, turn: Orientation) -> bytes:
    """Return a JPEG turned, with the segments that say what its values mean, and without EXIF's orientation."""
    described = (data[start:end] for marker, start, end in segments(data) if marker in (APP1, APP2))
    kept = b"".join(segment for segment in described if not segment.startswith(b"Exif", 4))
    file = io.BytesIO()
    with Image.open(io.BytesIO(data), formats=["JPEG"]) as opened:
        Image.fromarray(turn(np.asarray(opened))).save(file, "JPEG", quality=98, subsampling=0, extra=kept)
    return file.getvalue()
