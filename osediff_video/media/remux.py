"""Remux one stream into the output: by stream copy, or by converting text subtitles."""

import math
import struct
from fractions import Fraction

import av
from av.container import OutputContainer
from av.packet import Packet
from av.stream import Disposition, Stream
from av.subtitles.stream import SubtitleStream
from av.subtitles.subtitle import AssSubtitle, SubtitleSet

from osediff_video.media.accessors import get_context, get_stream, read_rational
from osediff_video.media.container import refine
from osediff_video.media.cut import WHOLE, Cut
from osediff_video.media.image_subtitles import MOVERS
from osediff_video.media.stream_plan import add_copy, codec_name
from osediff_video.media.subtitle_lines import UNSAID_MS, Line, LineSplitter, in_letters, joined, text_of
from osediff_video.types import MILLISECOND, Window

LATE_S = 5
"""By how much a file may hold subtitles later than the audio of their time."""

MOST_TICKS = 2**31 - 1
"""How long a packet can last in MP4."""

FINE_TICKS_PER_S = 48000
"""For shifting a stream with a coarse clock: AVI counts audio in whole packets, of about 25 ms."""

WITH_SYNC_FRAMES = ("truehd", "mlp")
"""Audio codecs whose decoding can begin only at a keyframe."""


class StreamCopy:
    """Copy packets unchanged except for their times."""

    stream: Stream
    unreadable = 0
    """Number of lines of text that could not be converted."""
    is_utf8 = True
    """False once a line that has to be converted is in another encoding."""

    def __init__(self, stream: Stream, output: OutputContainer, cut: Cut) -> None:
        self.stream = add_copy(output, stream)
        self.cut = WHOLE if stream.disposition & Disposition.attached_pic else cut  # a cover has no time
        self.last_dts: int | None = None
        self.awaits_keyframe = cut.start_s is not None and codec_name(stream) in WITH_SYNC_FRAMES
        if cut.start_s and stream.type == "audio" and "opus" not in codec_name(stream):  # Opus needs it at any start
            get_context(self.stream).initial_padding = 0  # the priming is cut away, and players would skip real sound

    def convert(self, packet: Packet) -> list[Packet]:
        if (
            packet.is_discard and self.last_dts is not None
        ):  # left out by an edit list; before the first it is a lead-in
            return []
        self.give_time(packet)
        self.give_duration(packet)
        if self.cut and not self.move(packet):
            return []
        if self.awaits_keyframe and not packet.is_keyframe:
            return []
        self.awaits_keyframe = False
        packet.stream = self.stream
        return [packet]

    def give_time(self, packet: Packet) -> None:
        """Let audio without a timestamp follow the packet before it, or muxers would refuse it."""
        stream = get_stream(packet)
        if stream.type == "audio" and packet.pts is None:
            follows = (stream.start_time or 0) if self.last_dts is None else self.last_dts + (packet.duration or 0)
            packet.pts = packet.dts = follows if packet.dts is None else packet.dts

    def give_duration(self, packet: Packet) -> None:
        """Give a packet without a duration that of the one before, or MP4 would drop the last.

        Ogg reports a wrong duration for its last packet after a seek.
        """
        is_known = 0 < (packet.duration or 0) <= MOST_TICKS
        kind = get_stream(packet).type
        if kind in ("audio", "video") and not is_known and packet.dts is not None:
            packet.duration = max(0, packet.dts - self.last_dts) if self.last_dts is not None else 0
        elif kind == "subtitle" and not is_known and self.stream.container.format.name in ("mp4", "mov"):
            packet.duration = round(UNSAID_MS * MILLISECOND / packet.time_base)
        self.last_dts = packet.dts

    def move(self, packet: Packet) -> bool:
        """Shift a packet to the clock of the cut; return False if it lies outside."""
        if packet.time_base > MILLISECOND:
            refine(packet, math.ceil(packet.time_base * FINE_TICKS_PER_S))
        base = read_rational(packet.time_base)
        start = None if self.cut.start_s is None else self.cut.start_s / base
        end = None if self.cut.end_s is None else self.cut.end_s / base
        time = packet.pts if packet.pts is not None else packet.dts
        if time is None or (end is not None and time >= end):
            return False
        shift = self.cut.shift(base)
        if start is not None and time < start:
            length = packet.duration or 0
            if self.stream.type != "subtitle" or time + length <= start:
                return False
            packet.duration, packet.pts = time + length - shift, shift  # a line already on screen at the cut
            packet.dts = shift
        if end is not None and self.stream.type == "subtitle" and packet.duration:
            packet.duration = min(packet.duration, round(end) - max(time, shift))
        packet.pts = None if packet.pts is None else packet.pts - shift
        packet.dts = None if packet.dts is None else packet.dts - shift
        return True

    def advance(self, time_s: Fraction) -> list[Packet]:  # noqa: ARG002 - for those that hold packets back
        """Return packets that were held back until the other streams came to this time."""
        return []

    def flush(self) -> list[Packet]:
        return []


class SubtitleMover(StreamCopy):
    """Copy image subtitles onto the canvas of a cropped picture."""

    def __init__(self, stream: Stream, output: OutputContainer, cut: Cut, window: Window) -> None:
        super().__init__(stream, output, cut)
        context = get_context(self.stream)
        self.mover = MOVERS[get_context(stream).name](window, context.extradata or b"")
        context.extradata = self.mover.header or None

    def convert(self, packet: Packet) -> list[Packet]:
        try:
            data = self.mover(bytes(packet))
        except IndexError, ValueError, struct.error:
            self.unreadable += 1
            return []
        return super().convert(with_data(packet, data)) if data else []


class SubtitleConverter(StreamCopy):
    """Convert subtitles from one text format to another."""

    def __init__(self, stream: SubtitleStream, output: OutputContainer, cut: Cut, codec: str) -> None:
        self.source, self.cut = stream, cut
        added = output.add_stream(codec)
        assert isinstance(added, SubtitleStream)
        self.stream, self.context = added, added.codec_context
        header = stream.codec_context.subtitle_header or stream.codec_context.extradata
        self.context.subtitle_header = header if header and b"[Script Info]" in header else ASS_HEADER
        self.context.time_base = self.stream.time_base = MILLISECOND

    def convert(self, packet: Packet) -> list[Packet]:
        line = self.decoded(packet)
        return [] if line is None else self.encoded(line)

    def decoded(self, packet: Packet) -> Line | None:
        """Return the text of a packet; None where it holds none."""
        try:
            read_subtitle_text(packet).decode()  # FFmpeg's decoders refuse anything but UTF-8
            result = self.source.codec_context.decode2(packet)
        except UnicodeDecodeError:
            self.is_utf8 = False
            return None
        except av.FFmpegError:
            self.unreadable += 1
            return None
        events = [] if result is None else [rect.ass for rect in result.rects if isinstance(rect, AssSubtitle)]
        if self.source.codec_context.name in ("ass", "ssa"):  # in others a brace is a brace
            events = [in_letters(event) for event in events]
        events = [event for event in events if text_of(event).strip()]
        if not events or packet.pts is None:
            return None  # MP4 fills the gaps between lines with empty ones
        base = read_rational(packet.time_base)
        start, length = (round(time * base / MILLISECOND) for time in (packet.pts, packet.duration or 0))
        return Line(start, start + length, joined(events))

    def encoded(self, line: Line) -> list[Packet]:
        """Return the packet of a line, or nothing where it lies outside of the cut."""
        length = line.end - line.start
        text = SubtitleSet.create(line.event, 0, length, pts=line.start * 1000)
        try:
            result = self.context.encode_subtitle(text)
        except av.FFmpegError:
            self.unreadable += 1
            return []
        result.pts = result.dts = line.start
        result.duration, result.time_base = length, MILLISECOND
        if self.cut and not self.move(result):
            return []
        result.stream = self.stream
        return [result]


class SubtitleUnpacker(SubtitleConverter):
    """Copy the text of MP4 subtitles to SubRip without decoding it. Styles are lost."""

    def convert(self, packet: Packet) -> list[Packet]:
        text = read_subtitle_text(packet)
        if not text:  # MP4 fills the gaps between lines with empty ones
            return []
        line = with_data(packet, text)
        if self.cut and not self.move(line):
            return []
        line.stream = self.stream
        return [line]


def read_subtitle_text(packet: Packet) -> bytes:
    """Return the text in a subtitle packet. In MP4, its length comes before it, and binary styles after it."""
    data = bytes(packet)
    if codec_name(get_stream(packet)) != "mov_text":
        return data
    length = int.from_bytes(data[:2])
    return data[2 : 2 + length]


def with_data(packet: Packet, data: bytes) -> Packet:
    """Return a packet of the same stream and times with other content."""
    other = Packet(data)
    other.pts, other.dts, other.duration = packet.pts, packet.dts, packet.duration
    other.time_base, other.stream, other.is_keyframe = packet.time_base, packet.stream, packet.is_keyframe
    return other


class SubtitleMerger(SubtitleConverter):
    """Convert subtitles for a container that shows one text at a time: lines that overlap are shown together."""

    def __init__(self, stream: SubtitleStream, output: OutputContainer, cut: Cut, codec: str) -> None:
        super().__init__(stream, output, cut, codec)
        self.splitter = LineSplitter()

    def convert(self, packet: Packet) -> list[Packet]:
        line = self.decoded(packet)
        return [] if line is None else self.all_encoded(self.splitter.add(line))

    def advance(self, time_s: Fraction) -> list[Packet]:
        """Return what has ended well before the time that other streams have come to."""
        return self.all_encoded(self.splitter.until(round((time_s - LATE_S) / MILLISECOND)))

    def flush(self) -> list[Packet]:
        return self.all_encoded(self.splitter.rest())

    def all_encoded(self, lines: list[Line]) -> list[Packet]:
        return [packet for line in lines for packet in self.encoded(line)]


ASS_HEADER = (
    b"[Script Info]\r\nScriptType: v4.00+\r\nPlayResX: 384\r\nPlayResY: 288\r\n\r\n[V4+ Styles]\r\nFormat: Name, "
    b"Fontname, Fontsize, PrimaryColour, SecondaryColour, OutlineColour, BackColour, Bold, Italic, Underline, "
    b"StrikeOut, ScaleX, ScaleY, Spacing, Angle, BorderStyle, Outline, Shadow, Alignment, MarginL, MarginR, MarginV, "
    b"Encoding\r\nStyle: Default,Arial,16,&Hffffff,&Hffffff,&H0,&H0,0,0,0,0,100,100,0,0,1,1,0,2,10,10,10,1\r\n\r\n"
    b"[Events]\r\nFormat: Layer, Start, End, Style, Name, MarginL, MarginR, MarginV, Effect, Text\r\n"
)
"""What the text formats without styles are converted with."""
