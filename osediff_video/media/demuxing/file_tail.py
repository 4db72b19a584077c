"""Read from a container's own structure whether its last part is cut off, or another file follows it."""

from image_core.storage.reading import open_input
from osediff_video.media.demuxing.holes import LEAST_ZEROS, MOST_PADDING_BYTES, Holes
from osediff_video.media.demuxing.transport_end import find_final_zeros
from osediff_video.metadata.boxes import find_box, locate_boxes, parse_boxes

OGG_HEADER_BYTES = 22
"""Of a page, after its signature and version."""

OGG_END_OF_STREAM = 4


def has_appended_movie(holes: Holes, after_byte: int) -> bool:
    """Return whether another MP4 begins at or after a position."""
    with open_input(holes.path) as file:
        boxes = list(locate_boxes(file))
    later = {box.kind for box in boxes if box.start >= after_byte}
    return sum(box.kind == b"ftyp" for box in boxes) > 1 and {b"ftyp", b"mdat"} <= later


def has_cut_fragment(holes: Holes) -> bool:
    """Return whether an MP4 is fragmented, and stops within a fragment or turns into zeros there."""
    with open_input(holes.path) as file:
        boxes = list(locate_boxes(file))
        header = next((box.read(file).content for box in boxes if box.kind == b"moov"), b"")
    if not find_box(parse_boxes(header), b"mvex"):
        return False
    end_byte = boxes[-1].end
    is_cut = holes.read(end_byte + 4, 4) in (b"moof", b"mdat") or boxes[-1].kind == b"moof"
    return is_cut or holes.read(end_byte - LEAST_ZEROS, 2 * LEAST_ZEROS) == bytes(2 * LEAST_ZEROS)


def has_chained_ogg(holes: Holes) -> bool:
    """Return whether the first page of another stream follows the last packet of an Ogg file."""
    return holes.end_byte > 0 and b"OggS\0\2" in holes.read(holes.end_byte, 2 * MOST_PADDING_BYTES)


def is_cut_ogg(holes: Holes, size: int) -> bool:
    """Return whether the last page of an Ogg file is longer than its data, before any final zeros."""
    end_byte = find_final_zeros(holes, size)
    tail = holes.read(end_byte - MOST_PADDING_BYTES, min(end_byte, MOST_PADDING_BYTES))
    _, found, page = tail.rpartition(b"OggS\0")
    if not found or len(page) < OGG_HEADER_BYTES:
        return bool(found)
    segments = page[OGG_HEADER_BYTES - 1]
    missing = OGG_HEADER_BYTES + segments + sum(page[OGG_HEADER_BYTES:][:segments]) - len(page)
    zeros = size - end_byte
    is_final = page[0] & OGG_END_OF_STREAM  # then zeros may be its content
    return missing > (zeros if is_final else min(zeros, LEAST_ZEROS))


def is_cut_gif(packet: bytes) -> bool:
    """Return whether the last packet of a GIF lacks the end of a block. Some writers omit the trailer."""
    at = 13 + count_palette_bytes(packet[10:11]) if packet.startswith(b"GIF8") else 0
    while packet.startswith((b"!", b","), at):
        at += 2 if packet.startswith(b"!", at) else 11 + count_palette_bytes(packet[at + 9 : at + 10])
        while at < len(packet) and packet[at]:
            at += 1 + packet[at]
        at += 1
    return at != len(packet) and not packet.startswith(b";", at)


def count_palette_bytes(flags: bytes) -> int:
    return 6 << (flags[0] & 7) if flags >= b"\x80" else 0
