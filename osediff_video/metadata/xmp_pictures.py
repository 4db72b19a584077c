"""Remove the pictures that an XMP packet holds, under any name."""

import re

from osediff_video.metadata.xmp import Names, in_any_encoding

BASE64 = rb"(?=[^<>\"']{256})\s*+(?:[A-Za-z0-9+/=]{40,}+(?:\s|&#\w+;)*+)++[A-Za-z0-9+/=]*+(?:\s|&#\w+;)*+"
"""A value that is longer than any hash, in lines that are longer than any word."""

PICTURES = "xmp:Thumbnails", r"GImage:\w+", r"GDepth:\w+", "xmpNote:HasExtendedXMP"


@in_any_encoding
def remove_pictures(xmp: bytes) -> bytes:
    """Return the packet without thumbnails, Google's originals and depth maps, and any other binary value."""
    names = Names(xmp)
    for name in PICTURES:
        xmp = names.remove(xmp, name)
    xmp = re.sub(rb"\s[\w:.-]+\s*=\s*([\"'])" + BASE64 + rb"\1", b"", xmp)
    return re.sub(rb">" + BASE64 + rb"<", b"><", xmp)
