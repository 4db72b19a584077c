"""Join the streams of a track whose codec changes in a transport stream, so that it is read as one stream."""

from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass
from itertools import islice

from av.codec.context import CodecContext
from av.packet import Packet
from av.stream import Stream
from av.video.codeccontext import VideoCodecContext
from av.video.frame import VideoFrame

from osediff_video.media.accessors import get_context, get_stream
from osediff_video.media.demuxing.programme_view import ProgrammeView

NEAR_SWITCH_BYTES = 1 << 20

ReadWindow = Callable[[int, range], Iterable[Packet]]
"""Return the packets of a PID in a range of the file."""


def get_decoder(packet: Packet) -> CodecContext:
    """Return the decoder for a packet, which is not its stream's once the codec has changed."""
    stream = packet.opaque if isinstance(packet.opaque, Stream) else get_stream(packet)
    return get_context(stream)


def decode_video(packet: Packet) -> list[VideoFrame]:
    decoder = get_decoder(packet)
    assert isinstance(decoder, VideoCodecContext)
    return decoder.decode(packet)


@dataclass
class Reading:
    """Hold the stream that a track is read from. position: of its latest PES packet. count: of packets since."""

    stream: Stream
    position: int
    count: int = 0


def join_successors(
    packets: Iterable[Packet], leaders: dict[int, Stream], view: ProgrammeView, read_window: ReadWindow
) -> Iterator[Packet]:
    """Yield packets as those of their track's first stream. leaders: that stream, by the index of each of a track.

    The demuxer holds the last frames of a stream back until it continues. They are read separately, to come in time.
    """
    readings: dict[int, Reading] = {}
    for packet in packets:
        own = get_stream(packet)
        if (leader := leaders.get(own.index)) is None:
            yield packet
            continue
        reading = readings.get(leader.index)
        if not packet.size:  # flushes the decoder that is in use
            if own is leader:
                yield relabel(packet, reading.stream if reading else own, leader)
            continue
        if reading and reading.stream is not own:
            if packet.pos is None or packet.pos < reading.position:
                continue
            window = range(view.locate(reading.position), view.locate(packet.pos))
            for held in islice(read_window(reading.stream.id, window), reading.count, None):
                yield relabel(held, reading.stream, leader)
        if packet.pos is not None:
            reading = readings[leader.index] = Reading(own, packet.pos)
        if reading:
            reading.count += 1
        yield relabel(packet, own, leader)


def relabel(packet: Packet, own: Stream, leader: Stream) -> Packet:
    packet.stream = leader
    if own is not leader:
        packet.opaque = own
    return packet


def excuse_switches(packets: Iterable[Packet], view: ProgrammeView) -> Iterator[Packet]:
    """Yield packets without the mark of damage that they get where a PID changes, since its counter jumps."""
    place = 0
    for packet in packets:
        if packet.pos is not None:
            place = view.locate(packet.pos)
        if packet.is_corrupt and any(abs(start - place) < NEAR_SWITCH_BYTES for start in view.programme.switches):
            packet.is_corrupt = False
        yield packet
