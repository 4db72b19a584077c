"""Transcode audio that the container cannot hold, to a channel layout and sample rate that the encoder supports."""

from collections import defaultdict
from collections.abc import Iterable
from dataclasses import replace
from fractions import Fraction

import av
from av.audio.codeccontext import AudioCodecContext
from av.audio.frame import AudioFrame
from av.audio.layout import AudioLayout
from av.audio.resampler import AudioResampler
from av.audio.stream import AudioStream
from av.container import OutputContainer
from av.packet import Packet

from osediff_video.media.audio_changes import ExcerptRecorder
from osediff_video.media.cut import Cut
from osediff_video.media.reading.audio_decoder import AudioDecoder, describe_form
from osediff_video.media.reading.steady_clock import SteadyClock
from osediff_video.media.remux import StreamCopy
from osediff_video.media.stream_plan import TV_SAMPLE_RATE, StreamPlan

LAYOUTS = {
    "aac": ("mono", "stereo", "3.0", "4.0", "5.0", "5.1", "7.1"),
    "libopus": ("mono", "stereo", "3.0", "quad", "5.0", "5.1", "6.1", "7.1"),
    "flac": ("mono", "stereo", "3.0", "quad", "5.0", "5.1", "6.1", "7.1"),
    "pcm_s24le": ("mono", "stereo", "3.0", "quad", "5.0", "5.1", "6.1", "7.1"),
}
"""Channels that each codec has a number for, which every player knows (ISO 14496-3, table 1.19; RFC 7845, 5.1.1.2;
RFC 9639, 9.1.3)."""

USUAL_LAYOUTS = ("mono", "stereo", "2.1", "4.0", "5.0", "5.1", "6.1", "7.1")
"""What FFmpeg takes one to eight channels for that have no names."""

OPUS_RATE = 48000
BITS_A_CHANNEL = 96_000

MOST_OVERLAP_S = 0.5
LASTING_S = 0.5
"""Fewer seconds of more channels or a higher rate may be damage."""

LEAD_IN_S = 2
"""Decoded on both sides of a part: decoders need earlier packets and lag, and a WMA packet can last a second."""


def encodable_layout(source: AudioLayout, codec: str) -> str:
    """Return the smallest layout of the codec with a place for each channel; side and back are one to it."""
    if source.channels[0].name == "NONE":  # PCM in AVI and Matroska has a number of channels, but no names
        source = AudioLayout(USUAL_LAYOUTS[min(source.nb_channels, len(USUAL_LAYOUTS)) - 1])
    return next((name for name in LAYOUTS[codec] if places(source) <= places(AudioLayout(name))), LAYOUTS[codec][-1])


def places(layout: AudioLayout) -> set[str]:
    names = {channel.name for channel in layout.channels}
    return names if {"BL", "SL"} <= names else {name.replace("SL", "BL").replace("SR", "BR") for name in names}


def encodable_rate(rate: int, codec: str) -> int:
    """Return the nearest sample rate that the encoder takes."""
    if codec == "libopus":
        return OPUS_RATE
    return min(av.Codec(codec, "w").audio_rates or [rate], key=lambda known: abs(known - rate))


def is_deep(decoder: AudioCodecContext) -> bool:
    """Return whether audio has a bit depth above 16; lossy codecs decode to floats, which do not count."""
    sample = decoder.format.name if decoder.format else ""
    return sample.startswith("s32") or (decoder.name.startswith("pcm_f") and sample != "")


def trimmed(frame: AudioFrame, cut: Cut) -> AudioFrame | None:
    """Return the samples of a frame that lie within the cut; None if there are none. Its pts counts samples."""
    if frame.pts is None or not cut.is_part:
        return frame
    first = 0 if cut.start_s is None else max(0, round(cut.start_s * frame.rate) - frame.pts)
    end = frame.samples if cut.end_s is None else min(frame.samples, round(cut.end_s * frame.rate) - frame.pts)
    if end - first == frame.samples:
        return frame
    if end <= first:
        return None
    step = 1 if frame.format.is_planar else frame.layout.nb_channels
    samples = frame.to_ndarray()[:, first * step : end * step].copy()
    part = AudioFrame.from_ndarray(samples, frame.format.name, frame.layout.name)
    part.rate, part.time_base, part.pts = frame.rate, frame.time_base, frame.pts + first
    return part


class AudioTranscoder(StreamCopy):
    """Decode audio and encode it again at a high bitrate."""

    def __init__(self, stream: AudioStream, output: OutputContainer, cut: Cut, plan: StreamPlan) -> None:
        source = stream.codec_context
        self.decoder = AudioDecoder()
        self.cut = cut
        self.codec = codec = plan.to
        self.layout = encodable_layout(AudioLayout(plan.layout) if plan.layout else source.layout, codec)
        self.rate = encodable_rate(plan.sample_rate or source.sample_rate, codec)
        added = output.add_stream(codec, rate=self.rate, layout=self.layout)
        assert isinstance(added, AudioStream)
        self.stream = self.encoder = added
        if codec == "flac" and is_deep(source):
            added.codec_context.format = "s32"
        if codec in ("aac", "libopus"):
            added.codec_context.bit_rate = BITS_A_CHANNEL * AudioLayout(self.layout).nb_channels
        self.resampler: AudioResampler | None = None
        self.form: object = None
        self.shifted = round(cut.shift_s * self.rate)
        self.fitting = self.rate, self.layout  # what the present frames need
        self.seconds: dict[tuple[int, str], float] = defaultdict(float)
        self.clock = SteadyClock[AudioFrame](self.rate)
        self.stamp = 0  # of a frame that has none
        self.recorder = ExcerptRecorder(cut)
        self.taken_until_s = Fraction(0)  # the middle of the latest frame

    def complete_plan(self, plan: StreamPlan) -> StreamPlan:
        """Return the plan with room for the channels and the sample rate of the whole track, once it was read."""
        lasting = [form for form, seconds in self.seconds.items() if seconds >= LASTING_S]
        if not lasting or (len(self.seconds) == 1 and not plan.layout):
            return plan
        layouts = [self.layout, *(layout for _, layout in lasting)]
        layout = max(layouts, key=LAYOUTS[plan.to].index)
        rate = max(self.rate, encodable_rate(min(TV_SAMPLE_RATE, max(rate for rate, _ in lasting)), plan.to))
        return plan if (rate, layout) == (self.rate, self.layout) else replace(plan, sample_rate=rate, layout=layout)

    def convert(self, packet: Packet) -> list[Packet]:
        return self.decoded(packet) if self.is_within(packet) else []

    def is_within(self, packet: Packet) -> bool:
        """Return whether a packet is needed for the part that is kept."""
        time = packet.pts if packet.pts is not None else packet.dts
        if not self.cut or time is None:
            return True
        time_s = time * packet.time_base
        before = self.cut.start_s is not None and time_s < self.cut.start_s - LEAD_IN_S
        return not before and (self.cut.end_s is None or time_s < self.cut.end_s + LEAD_IN_S)

    def decoded(self, packet: Packet | None) -> list[Packet]:
        """Return what becomes of a packet, or of what the decoder still holds."""
        return [encoded for frame in self.decoder.decode(packet) for encoded in self.encoded(frame)]

    def encoded(self, frame: AudioFrame) -> list[Packet]:
        form = self.decoder.context, describe_form(frame)
        has_changed = self.form not in (None, form)
        time_s = Fraction(frame.pts or 0, frame.sample_rate)
        if has_changed and 0 < self.taken_until_s - time_s < MOST_OVERLAP_S:
            return []  # two recordings overlap where they are joined
        self.taken_until_s = time_s + Fraction(frame.samples, 2 * frame.sample_rate)
        rest = self.resampled(None) if form != self.form else []  # broadcasts change from stereo to 5.1 and back
        if form != self.form:
            self.fitting = frame.sample_rate, encodable_layout(frame.layout, self.codec)
        self.seconds[self.fitting] += frame.samples / frame.sample_rate
        self.recorder.add(frame, has_changed)
        self.form = form
        return rest + self.resampled(frame)

    def resampled(self, frame: AudioFrame | None) -> list[Packet]:
        """Return the packets of a frame; None empties the resampler, which takes frames of one form only."""
        if self.resampler is None and frame is None:
            return []
        resampler = self.resampler or AudioResampler(
            self.encoder.codec_context.format, self.layout, self.rate, threads=1
        )
        self.resampler = None if frame is None else resampler
        # where there is nothing to convert, what empties it comes back too
        wholes = [whole for whole in resampler.resample(frame) if whole is not None]
        packets = []
        for whole in wholes:
            self.stamp = self.stamp if whole.pts is None else whole.pts
            packets += self.encode_settled(self.clock.add(self.stamp, whole.samples, whole))
            self.stamp += whole.samples
        return packets

    def encode_settled(self, settled: Iterable[tuple[int, AudioFrame]]) -> list[Packet]:
        packets = []
        for time, whole in settled:
            whole.pts = time
            whole.time_base = Fraction(1, self.rate)
            if (part := trimmed(whole, self.cut)) is None:
                continue
            self.cut = replace(self.cut, start_s=None)  # a later frame is kept whole, even if its time goes back
            part.pts = (part.pts or 0) - self.shifted
            packets += self.encode_samples(part)
        return packets

    def encode_samples(self, frame: AudioFrame | None) -> list[Packet]:
        return self.encoder.encode(frame)

    def flush(self) -> list[Packet]:
        packets = self.decoded(None) + self.resampled(None)
        return packets + self.encode_settled(self.clock.flush()) + self.encode_samples(None)
