"""Tell metadata that says something about a picture from what programs write into every file."""

import re

from osediff_video.metadata.tiff_block import POINTERS, Name, TiffBlock
from osediff_video.metadata.tiff_tags import STRUCTURE

ROUTINE_TAGS: dict[Name, set[int]] = {
    "main": {
        *STRUCTURE, *(tag for _, tag in POINTERS.values()),
        269, 274, 282, 283, 286, 287, 296, 297, 305, 318, 319, 529, 531, 0x301, 0x303, 0x5110, 0x5111, 0x5112,
    },
    "exif": {0x9000, 0x9101, 0xA000, 0xA001, 0xA002, 0xA003, 0xA005, 0xA406},
    "gps": {0},
}  # fmt: skip
"""Tags for the file's name, size, orientation, resolution, colour encoding, software and versions."""

PROPERTY = re.compile(rb"<([\w.-]+:[\w.-]+)|\s([\w.-]+:[\w.-]+)\s*=")
ROUTINE_PROPERTY = re.compile(
    rb"(?:x|xml|xmlns|rdf|xmpMM|stEvt|stRef):.*"
    rb"|tiff:(?:Orientation|[XY]Resolution|ResolutionUnit|ImageWidth|ImageLength|Compression|PhotometricInterpretation)"
    rb"|exif:(?:Pixel[XY]Dimension|ColorSpace)"
    rb"|xmp:CreatorTool|dc:format|photoshop:(?:ColorMode|ICCProfile)|Iptc4xmpExt:DigitalSourceType"
)
"""The same in XMP, with its syntax and the record of edits, which our own results have too."""


def has_exif_content(block: TiffBlock) -> bool:
    """Return whether an EXIF block or a TIFF states more than routine tags, such as a date, a place or a camera."""
    return any(
        field.tag not in routine and field.value.strip(b"\0 ")
        for name, routine in ROUTINE_TAGS.items()
        for field in block.list_fields(name)
    )


def has_xmp_content(xmp: bytes) -> bool:
    """Return whether an XMP packet has more than routine properties, such as a caption or a rating."""
    names = PROPERTY.findall(xmp.replace(b"\0", b""))  # which makes those in UTF-16 ASCII
    return not all(ROUTINE_PROPERTY.fullmatch(element or attribute) for element, attribute in names)
