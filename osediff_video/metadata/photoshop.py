"""Read and patch Photoshop's image resources, in which JPEG and PNG hold IPTC captions and keywords."""

import struct
from collections.abc import Iterable
from typing import NamedTuple

HEADER = b"Photoshop 3.0\0"
RESOLUTION, IPTC, EXIF, XMP = 1005, 1028, 1058, 1060
THUMBNAILS = 1033, 1036
DESCRIPTIVE = RESOLUTION, IPTC, 1008, 1034, 1035, 1061
"""Besides the first two: a caption, the copyright flag, a URL and the digest of the IPTC records."""

SIGNATURES = b"8BIM", b"PHUT", b"DCSR", b"AgHg", b"MeSa"


class Resource(NamedTuple):
    """Hold one resource. name: a padded Pascal string."""

    number: int
    data: bytes
    name: bytes = b"\0\0"
    signature: bytes = b"8BIM"


def parse_resources(data: bytes) -> tuple[list[Resource], bool]:
    """Return the resources up to the first damaged one, and whether that was all."""
    resources = []
    position = 0
    while data.startswith(SIGNATURES, position) and position + 12 <= len(data):
        name_end = position + 6 + (data[position + 6] + 2) // 2 * 2
        start = name_end + 4
        end = start + int.from_bytes(data[name_end:start])
        if end > len(data):
            break
        number = int.from_bytes(data[position + 4 : position + 6])
        resources.append(
            Resource(number, data[start:end], data[position + 6 : name_end], data[position : position + 4])
        )
        is_unpadded = data.startswith(SIGNATURES, end)  # as some programs write them
        position = end if is_unpadded else end + (end - start) % 2
    return resources, not data[position:].strip(b"\0")


def pack_resources(resources: Iterable[Resource]) -> bytes:
    return b"".join(
        signature + number.to_bytes(2) + name + len(data).to_bytes(4) + data + bytes(len(data) % 2)
        for number, data, name, signature in resources
    )


def find_resource(resources: Iterable[Resource], number: int) -> bytes | None:
    return next((resource.data for resource in resources if resource.number == number), None)


def scale_resolution(resource: Resource, across: float, down: float) -> Resource:
    """Return a resource with its resolution scaled, if it states one: Photoshop prefers it to that of EXIF."""
    if resource.number != RESOLUTION or len(resource.data) != 16:
        return resource
    x, x_units, y, y_units = struct.unpack(">I4sI4s", resource.data)
    x, y = (min(round(value), 2**31 - 1) for value in (x * across, y * down))
    return resource._replace(data=struct.pack(">I4sI4s", x, x_units, y, y_units))
