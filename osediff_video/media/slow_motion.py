"""Slow down the streams beside the video: stretch audio at its pitch, and the times of and within other packets."""

import math
import re
from collections.abc import Callable, Iterator
from contextlib import suppress
from fractions import Fraction

from av.audio.fifo import AudioFifo
from av.audio.frame import AudioFrame
from av.filter import Graph
from av.packet import Packet

from osediff_video.media.accessors import get_stream
from osediff_video.media.audio import AudioTranscoder
from osediff_video.media.dvd_subtitles import END, commands
from osediff_video.media.image_subtitles import DvbMover, segments
from osediff_video.media.remux import with_data
from osediff_video.media.stream_plan import StreamPlan, codec_name, plan_conversion

GAP_S, TAIL_S = 0.02, 0.25
"""A larger step in the audio's timestamps is kept. So much silence pushes the last samples through the filter."""

WINDOW_S = 0.04
LEAD = 0.4
"""atempo plays a clap early by about this share of its window, and a steady tone on time. Each later pass stretches
that difference, so several passes get half the window, although tones below 80 Hz are then distorted."""

ASS_TIMES = {b"fad": slice(0, 2), b"fade": slice(3, 7), b"move": slice(4, 6), b"t": slice(0, 2)}
"""The arguments of override tags that are times."""


def plan_slowed(stream: StreamPlan, container_format: str, slowdown: Fraction) -> StreamPlan:
    if slowdown == 1 or stream.kind != "audio" or stream.action == "drop":
        return stream
    return plan_conversion(stream, container_format, "it is slowed down")


class Stretch:
    """Pass continuous audio through FFmpeg's atempo, which at most doubles its length each time.

    end: the timestamp, in samples, that the next frame should have. written: that of the next result.
    """

    def __init__(self, first: AudioFrame, slowdown: Fraction) -> None:
        self.graph = Graph()
        self.fifo = AudioFifo()
        self.slowdown = slowdown
        self.form, self.rate = (first.format.name, first.layout.name), first.rate
        passes = math.ceil(math.log2(slowdown))
        window_s = WINDOW_S if passes == 1 else WINDOW_S / 2
        window = 2 ** round(math.log2(window_s * self.rate))
        self.graph.link_nodes(
            self.graph.add_abuffer(
                sample_rate=self.rate, format=self.form[0], layout=self.form[1], time_base=Fraction(1, self.rate)
            ),
            self.graph.add("asetrate", str(24 * window)),  # atempo's window is 1/24 s, and has no option
            *(self.graph.add("atempo", f"{slowdown ** (-1 / passes):.12f}") for _ in range(passes)),
            self.graph.add("asetrate", str(self.rate)),
            self.graph.add("aformat", self.form[0]),
            self.graph.add("abuffersink"),
        ).configure()
        self.end = first.pts or 0
        self.written = round(self.end * slowdown)
        self.push_silence(math.ceil(LEAD * window * (1 - 1 / slowdown)))

    def push_silence(self, samples: int) -> None:
        silence = AudioFrame(*self.form, samples)
        silence.rate = self.rate
        for plane in silence.planes:
            plane.update(bytes(plane.buffer_size))
        self.graph.push(silence)

    def convert(self, frame: AudioFrame | None) -> Iterator[AudioFrame]:
        """Yield what is ready; after None, the rest up to the exact length."""
        if frame is None:
            self.push_silence(round(TAIL_S * self.rate))
        else:
            self.end += frame.samples
        self.graph.push(frame)
        with suppress(BlockingIOError, EOFError):
            while isinstance(made := self.graph.pull(), AudioFrame):
                made.pts = None
                self.fifo.write(made)
        if (due := round(self.end * self.slowdown) - self.written) and (part := self.fifo.read(due, partial=True)):
            part.pts, part.time_base = self.written, Fraction(1, self.rate)
            self.written += part.samples
            yield part


class AudioStretcher(AudioTranscoder):
    """Transcode audio in slow motion."""

    stretch: Stretch | None = None

    def encode_samples(self, frame: AudioFrame | None) -> list[Packet]:
        made: list[AudioFrame | None] = []
        if self.stretch and (frame is None or (frame.pts or 0) > self.stretch.end + GAP_S * self.rate):
            made, self.stretch = [*self.stretch.convert(None)], None
        if frame is None:
            made.append(None)
        elif not (
            self.stretch and frame.pts is not None and frame.pts + frame.samples < self.stretch.end - GAP_S * self.rate
        ):
            self.stretch = self.stretch or Stretch(frame, self.cut.slowdown)
            made += self.stretch.convert(frame)
        return [packet for one in made for packet in self.encoder.encode(one)]


def slow_packet(packet: Packet, slowdown: Fraction) -> Packet:
    """Return a packet of the output on the slower clock. Audio is on it already."""
    if slowdown == 1 or get_stream(packet).type == "audio":
        return packet
    if rewrite := INNER_TIMES.get(codec_name(get_stream(packet))):
        with suppress(IndexError, ValueError):  # a damaged one stays as it is
            packet = with_data(packet, rewrite(bytes(packet), slowdown))
    packet.time_base *= slowdown
    return packet


def slow_dvd_subtitle(data: bytes, slowdown: Fraction) -> bytes:
    """Stretch the delay of each control sequence."""
    result = bytearray(data)
    for at in (at for kind, at in commands(data, int.from_bytes(data[2:4])) if kind == END):
        result[at - 2 : at] = min(0xFFFF, round(int.from_bytes(data[at - 2 : at]) * slowdown)).to_bytes(2)
    return bytes(result)


def slow_dvb_subtitle(data: bytes, slowdown: Fraction) -> bytes:
    """Stretch the time-out of each page."""
    result = bytearray(data)
    for at in (at for kind, at, _ in segments(result, 1, 4) if kind == DvbMover.PAGE):
        result[at] = min(0xFF, math.ceil(data[at] * slowdown))
    return bytes(result)


def slow_ass_event(data: bytes, slowdown: Fraction) -> bytes:
    """Stretch karaoke, fades, moves and transforms."""

    def scale(number: bytes) -> bytes:
        return b"%d" % round(float(number) * slowdown)

    def slow_tag(tag: re.Match[bytes]) -> bytes:
        if tag[1]:
            return tag[1] + scale(tag[2])
        arguments, times = tag[4].split(b","), ASS_TIMES[tag[3]]
        arguments[times] = map(scale, arguments[times])
        return b"\\%s(%s" % (tag[3], b",".join(arguments))

    tags = re.compile(rb"(\\[kK][fot]?)(\d{1,9})|\\(fade?|move|t)\(([-\d. ]{1,12}(?:,[-\d. ]{1,12})+)")
    return re.sub(rb"\{[^{}]*\}", lambda block: tags.sub(slow_tag, block[0]), data)


INNER_TIMES: dict[str, Callable[[bytes, Fraction], bytes]] = {
    "dvdsub": slow_dvd_subtitle, "dvbsub": slow_dvb_subtitle, "ass": slow_ass_event, "ssa": slow_ass_event,
}  # fmt: skip
