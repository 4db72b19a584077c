"""List the times of a video's frames from its packets, without decoding."""

import math
from contextlib import suppress
from dataclasses import dataclass, field
from fractions import Fraction

from av.packet import Packet

from osediff_video.media.container import UnreadableError, open_container, readable_packets, ticks, video_stream
from osediff_video.media.reading.hidden_frames import is_shown, is_skipped_frame
from osediff_video.media.reading.timeline import LONGEST_REORDERING, Timeline
from osediff_video.types import VideoInfo


@dataclass
class PacketTimes:
    """Hold times in seconds, in file order, on the continuous clock.

    packets: of all that an edit list shows. frames: of those that decode to a new frame, or to a field of one.
    untimed: number of packets without a time, as in raw streams, from the first keyframe on.
    restarts: the clock of the file starts again.
    first_s: of a keyframe that opens the file; frames before it may need others that the file does not hold.
    """

    packets: list[float] = field(default_factory=list)
    frames: list[float] = field(default_factory=list)
    untimed: int = 0
    restarts: bool = False
    first_s: float | None = None

    def add(self, packet: Packet, codec: str, tick_s: Fraction) -> None:
        if packet.pts is None:
            self.untimed += bool(packet.size and (self.untimed or self.packets or packet.is_keyframe))
            return
        time_s = float(packet.pts * tick_s)
        self.packets.append(time_s)
        if self.first_s is None:
            self.first_s = time_s if packet.is_keyframe else -math.inf
        if is_shown(codec, packet) and not is_skipped_frame(codec, packet):
            self.frames.append(time_s)


def read_packet_times(info: VideoInfo, end_s: float = math.inf) -> PacketTimes:
    """Read the times up to `end_s`, and a few more. Raises MediaError."""
    times = PacketTimes()
    with suppress(UnreadableError), open_container(info.path) as container:
        stream = video_stream(container, info.path)
        timeline = Timeline(container.format.name)
        audio = container.streams.audio if container.format.name == "mpegts" else ()  # it tells a still from a jump
        beyond = 0
        for packet in readable_packets(container, [stream, *audio]):
            if packet.stream.type == "audio":
                timeline.hear(packet)
                continue
            timeline.adjust(packet)
            times.restarts = bool(timeline.jumps)
            if not packet.is_discard:
                times.add(packet, stream.codec_context.name, ticks(stream))
            beyond += bool(times.packets and times.packets[-1] > end_s)
            if beyond > 2 * LONGEST_REORDERING:
                break
    return times
