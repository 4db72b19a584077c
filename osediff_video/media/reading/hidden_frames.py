"""Detect packets that decode to no frame without being damaged: hidden reference frames and skipped frames."""

from av.packet import Packet

VOP = b"\0\0\1\xb6"
"""Start code of a frame of MPEG-4 part 2."""

FRAPS_HEADER_BYTES = 8


def is_shown(codec: str, packet: Packet) -> bool:
    """Return whether a packet holds a displayed frame; VP8 and VP9 also have hidden alt-ref frames.

    VP8: RFC 6386, section 9.1, the bit show_frame. VP9: bitstream specification, uncompressed_header; in a superframe
    (annex B) the last frame is shown.
    """
    if codec not in ("vp8", "vp9") or not packet.size:
        return True
    data = bytes(packet)
    if codec == "vp8":
        return bool(data[0] >> 4 & 1)
    if data[-1] >> 5 == 0b110:
        return True
    bits = f"{data[0]:08b}{data[1] if len(data) > 1 else 0:08b}"
    place = 5 if bits[2:4] == "11" else 4  # profile 3 has a reserved bit
    shows_existing, shows = bits[place] == "1", bits[place + 2] == "1"
    return shows_existing or shows


def is_skipped_frame(codec: str, packet: Packet) -> bool:
    """Return whether a packet may only repeat the last frame: an empty one, one of Fraps, or a VOP that is not coded.

    Its header ends there, within four bytes (MPEG-4 part 2, 6.2.5, vop_coded); the smallest coded frame takes more.
    """
    if codec == "fraps":
        return is_fraps_repeat(packet)
    return not packet.size or (codec == "mpeg4" and len(bytes(packet).rpartition(VOP)[2]) <= 4)


def is_fraps_repeat(packet: Packet) -> bool:
    """Return whether a packet is a bare header, or in versions 0 and 1 has the repeat flag, bit 31 of the header."""
    if packet.size <= FRAPS_HEADER_BYTES:
        return True
    version, _, _, flags = memoryview(packet)[:4]
    return version < 2 and bool(flags >> 7)
