"""Walk the segments of a JPEG, and write the Multi-Picture index (CIPA DC-007) by which viewers find a gain map."""

import re
import struct
from collections.abc import Iterator

START, APP2 = b"\xff\xd8", b"\xff\xe2"
END_OF_IMAGE, START_OF_SCAN = 0xD9, 0xDA
NEXT_MARKER = re.compile(rb"\xff[^\x00\xd0-\xd7\xff]")
"""In coded data a zero follows each byte of 255, and restart markers do not end it."""

NEXT_IMAGE = re.compile(rb"\0*(?=\xff\xd8\xff)")
PRIMARY_IMAGE, MP_VERSION, MP_COUNT, MP_ENTRIES, LONG, UNDEFINED = 0x030000, 0xB000, 0xB001, 0xB002, 4, 7


def segments(data: bytes, start: int = 0) -> Iterator[tuple[int, int, int]]:
    """Yield marker, start and end of each segment of the JPEG that begins at `start`."""
    place = start + len(START)
    while data[place : place + 1] == b"\xff" and len(data) >= place + 2:
        marker = data[place + 1]
        if marker == 0xFF:  # a fill byte
            place += 1
            continue
        if marker == END_OF_IMAGE:
            yield marker, place, place + 2
            return
        end = place + 2 + int.from_bytes(data[place + 2 : place + 4], "big")
        yield marker, place, end
        if marker == START_OF_SCAN:
            found = NEXT_MARKER.search(data, end)
            end = found.start() if found else len(data)
        place = end


def end_of_jpeg(data: bytes, start: int = 0) -> int:
    """Return where the image that begins at `start` ends, which is the end of the file in most."""
    return next((end for marker, _, end in segments(data, start) if marker == END_OF_IMAGE), len(data))


def appended_images(appended: bytes) -> list[tuple[int, int]]:
    """Return start and end of the JPEGs that follow one another at the beginning of `appended`."""
    found, end = [], 0
    while padding := NEXT_IMAGE.match(appended, end):
        end = end_of_jpeg(appended, padding.end())
        found.append((padding.end(), end))
    return found


def joined(primary: bytes, appended: bytes, extra: bytes = b"") -> bytes:
    """Return a JPEG followed by `appended`, with an index of the images in that. extra: more header segments."""
    images = appended_images(appended)
    if not images:
        return primary + appended
    place = next(start for marker, start, _ in segments(primary) if not 0xE0 <= marker <= 0xEF)
    count = len(images) + 1
    directory = struct.pack(">4sIH", b"MM\0*", 8, 3) + struct.pack(">HHI4s", MP_VERSION, UNDEFINED, 4, b"0100")
    directory += struct.pack(">HHII", MP_COUNT, LONG, 1, count)
    directory += struct.pack(">HHIII", MP_ENTRIES, UNDEFINED, 16 * count, len(directory) + 16, 0)
    head = primary[:place] + extra + APP2 + struct.pack(">H", 6 + len(directory) + 16 * count) + b"MPF\0"
    size = len(head) + len(directory) + 16 * count + len(primary) - place
    entries = struct.pack(">III4x", PRIMARY_IMAGE, size, 0)
    for start, end in images:
        entries += struct.pack(">III4x", 0, end - start, size + start - len(head))  # offsets count from the directory
    return head + directory + entries + primary[place:] + appended
