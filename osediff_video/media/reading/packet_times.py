"""List the times of a video's frames from its packets, without decoding."""

import math
from contextlib import suppress
from dataclasses import dataclass, field
from fractions import Fraction

from av.packet import Packet

from osediff_video.media.accessors import get_stream
from osediff_video.media.container import (
    UnreadableError,
    list_tracks,
    open_container,
    readable_packets,
    ticks,
    video_stream,
)
from osediff_video.media.demuxing.timeline import BACK_S, FORWARD_S, LONGEST_REORDERING, Timeline
from osediff_video.media.reading.hidden_frames import is_shown, is_skipped_frame
from osediff_video.types import Jump, VideoInfo


@dataclass
class PacketTimes:
    """Hold times in seconds, in file order.

    packets: of all that an edit list shows, as the file stores them, so that they can check the reader's clock.
    restarts: those start again. untimed: number of packets without a time, from the first keyframe on.
    frames: of the packets that decode to a new frame or field, on the reader's continuous clock.
    jumps: that make it continuous.
    first_s: of a keyframe that opens the file; frames before it may need others that the file does not hold.
    """

    packets: list[float] = field(default_factory=list)
    restarts: bool = False
    untimed: int = 0
    frames: list[float] = field(default_factory=list)
    jumps: list[Jump] = field(default_factory=list)
    first_s: float | None = None
    latest_s: float | None = None

    def add_packet(self, packet: Packet, tick_s: Fraction, container_format: str) -> None:
        if packet.pts is None:
            has_begun = self.untimed or self.packets or packet.is_keyframe
            self.untimed += bool(packet.size and has_begun)
            return
        time_s = float(packet.pts * tick_s)
        self.packets.append(time_s)
        latest_s = time_s if self.latest_s is None else self.latest_s
        may_fall = not packet.is_keyframe and "mpeg" not in container_format  # a broadcast is cut anywhere
        falls = time_s < latest_s - BACK_S and not may_fall
        leaps = time_s > latest_s + FORWARD_S and container_format == "mpegts"
        self.restarts = self.restarts or falls or leaps
        self.latest_s = max(time_s, latest_s)

    def add_frame(self, packet: Packet, tick_s: Fraction, codec: str) -> None:
        if packet.pts is None:
            return
        time_s = float(packet.pts * tick_s)
        if self.first_s is None:
            self.first_s = time_s if packet.is_keyframe else -math.inf
        if is_shown(codec, packet) and not is_skipped_frame(codec, packet):
            self.frames.append(time_s)


def read_packet_times(info: VideoInfo, end_s: float = math.inf) -> PacketTimes:
    """Read the times up to `end_s`, and a few more. Raises MediaError."""
    times = PacketTimes()
    with suppress(UnreadableError), open_container(info.path) as container:
        stream = video_stream(container, info.path)
        tick_s = ticks(stream)
        timeline = Timeline(info.container, jumps=times.jumps)
        audio = (
            [one for one in list_tracks(container) if one.type == "audio"] if info.container == "mpegts" else ()
        )  # it tells a still from a jump
        beyond = 0
        for packet in readable_packets(container, [stream, *audio]):
            if get_stream(packet).type == "audio":
                timeline.hear(packet)
            elif packet.is_discard:
                timeline.adjust(packet)
            else:
                times.add_packet(packet, tick_s, info.container)
                timeline.adjust(packet)
                times.add_frame(packet, tick_s, stream.codec_context.name)
                beyond += bool(times.frames and times.frames[-1] > end_s)
            if beyond > 2 * LONGEST_REORDERING:
                break
    return times
