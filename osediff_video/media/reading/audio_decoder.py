"""Decode an audio track whose codec or sample rate may change."""

from fractions import Fraction

import av
from av.audio.codeccontext import AudioCodecContext
from av.audio.frame import AudioFrame
from av.packet import Packet

from osediff_video.media.accessors import get_stream
from osediff_video.media.demuxing.successors import get_decoder


def describe_form(frame: AudioFrame) -> tuple[str, str, int]:
    return frame.format.name, frame.layout.name, frame.sample_rate


class AudioDecoder:
    """Decode the packets of one track to frames whose timestamps count samples.

    Some containers count so coarsely that shorter frames of an encoder would share their times.
    """

    def __init__(self) -> None:
        self.context: AudioCodecContext | None = None
        self.rates: set[int] = set()
        self.end_s: Fraction | None = None

    def decode(self, packet: Packet | None) -> list[AudioFrame]:
        """Return the frames of a packet; for None, those that the decoder still holds."""
        if packet is not None:
            context = get_decoder(packet)
            assert isinstance(context, AudioCodecContext)
            self.context = context
            self.rates.add(context.sample_rate)
        try:
            frames = self.context.decode(packet) if self.context else []
        except av.FFmpegError:
            return []  # as a player would: silence for one packet
        self.rates.update(frame.sample_rate for frame in frames)
        for frame in frames:
            self.stamp(frame, is_stated=packet is None or not self.has_wrong_time(packet))
        return frames

    def has_wrong_time(self, packet: Packet) -> bool:
        """Return whether FFmpeg may have counted on from the last timestamp in the file at another sample rate."""
        return len(self.rates) > 1 and packet.pos is None and get_stream(packet).container.format.name == "mpegts"

    def stamp(self, frame: AudioFrame, is_stated: bool) -> None:
        time_s = self.end_s  # the last frame of some decoders has no time
        if frame.pts is not None and frame.time_base and (is_stated or time_s is None):
            time_s = frame.pts * frame.time_base
        if time_s is not None:
            frame.pts = round(time_s * frame.sample_rate)
            frame.time_base = Fraction(1, frame.sample_rate)
            self.end_s = (frame.pts + frame.samples) * frame.time_base
