"""Leave out the rest of an AC-3 frame with which a cut recording begins. It is no audio, and MP4 refuses it."""

from collections.abc import Iterable, Iterator

from av.packet import Packet

from osediff_video.media.accessors import get_stream

SYNC_WORDS = (b"\x0b\x77", b"\x77\x0b")


def without_fragments(packets: Iterable[Packet]) -> Iterator[Packet]:
    """Yield all other packets.

    FFmpeg gives the fragment the timestamp of the frame after it, and counts on from there. Those frames are moved
    back, up to the next that has a position and so a timestamp of its own.
    """
    late_by: dict[int, int] = {}
    for packet in packets:
        stream = get_stream(packet)
        if packet.size and stream.index not in late_by and is_fragment(packet):
            late_by[stream.index] = packet.duration or 0
            continue
        if packet.pos is not None or stream.index not in late_by:
            late_by[stream.index] = 0
        elif late_by[stream.index] and packet.pts is not None:
            packet.pts = packet.dts = packet.pts - late_by[stream.index]
        yield packet


def is_fragment(packet: Packet) -> bool:
    context = get_stream(packet).codec_context
    is_ac3 = context is not None and context.name in ("ac3", "eac3")
    return is_ac3 and not any(word in bytes(packet) for word in SYNC_WORDS)
