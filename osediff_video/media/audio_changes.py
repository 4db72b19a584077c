"""Notice audio whose parameters change, which a file with one header would play wrongly, and check its conversion."""

import math
from collections import Counter
from dataclasses import dataclass, field
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

import numpy as np
from av.audio.frame import AudioFrame
from av.audio.resampler import AudioResampler
from av.packet import Packet
from av.stream import Stream
from numpy.typing import NDArray

from osediff_video.media.accessors import get_context
from osediff_video.media.audio_offset import MIN_CORRELATION, SAMPLE_RATE, SEEK_MARGIN_S, SILENCE, excerpt
from osediff_video.media.container import open_container
from osediff_video.media.cut import Cut
from osediff_video.media.reading.steady_clock import LEAST_GAP_S
from osediff_video.media.stream_plan import codec_name

HEADER_MASKS = {
    "aac": 0xFFF6FDC000,
    "mp2": 0xFFFE0C0000,
    "mp3": 0xFFFE0C0000,
    "ac3": 0xFFFF0000C0,
    "eac3": 0xFFFF0000C0,
}
"""In the first five bytes of a frame: the sync word and the sample rate, and of ADTS the profile and the channels.

The other codecs tell decoders the channels in each frame, in every container.
"""

ADTS_CHANNELS = 0x1C000
SYNC_BYTES = (b"\xff", b"\x0b")
LEAST_PACKETS = 3
"""Fewer are damage."""

LEAD_S = Fraction(1, 10)
EXCERPT_SAMPLES = SAMPLE_RATE // 5
MOST_EXCERPTS = 20
SEARCH_S = Fraction(1, 10)


class ParameterWatch:
    """Look at the packets of copied audio. keeps_headers: the output has the header of each frame, as MPEG-TS does."""

    def __init__(self, stream: Stream, keeps_headers: bool) -> None:
        self.mask = HEADER_MASKS.get(codec_name(stream), 0)
        if keeps_headers and codec_name(stream) == "aac":
            self.mask &= ~ADTS_CHANNELS  # another sample rate still gives FFmpeg wrong times
        self.extradata = get_context(stream).extradata
        if codec_name(stream) == "aac" and self.extradata and stream.container.format.name != "mpegts":
            self.mask = 0  # its frames have no headers
        self.headers = Counter[int]()
        self.is_announced = False

    def see(self, packet: Packet) -> None:
        for data in packet.iter_sidedata():
            is_new = data.data_type == "new_extradata" and self.extradata and bytes(data) != self.extradata
            self.is_announced |= bool(is_new) or data.data_type == "param_change"
        if self.mask and (head := bytes(memoryview(packet)[:5])).startswith(SYNC_BYTES):
            self.headers[int.from_bytes(head) & self.mask] += 1

    @property
    def has_changed(self) -> bool:
        lasting = [header for header, count in self.headers.items() if count >= LEAST_PACKETS]
        return self.is_announced or len(lasting) > 1 or bool(lasting and lasting[0] != next(iter(self.headers)))


class Excerpt(NamedTuple):
    """Hold mono samples as the source has them after a change. time_s: on the clock of the result."""

    time_s: Fraction
    samples: NDArray[np.float32]


@dataclass
class ExcerptRecorder:
    """Keep a short excerpt of decoded audio after each change that lies in a part."""

    cut: Cut
    excerpts: list[Excerpt] = field(default_factory=list)
    resampler: AudioResampler | None = None
    pieces: list[NDArray[np.float32]] = field(default_factory=list)
    begin_s: Fraction = Fraction(0)

    def add(self, frame: AudioFrame, has_changed: bool) -> None:
        """Take the next frame, whose pts counts samples."""
        if has_changed and self.cut.slowdown == 1 and len(self.excerpts) < MOST_EXCERPTS:
            self.resampler = AudioResampler("flt", "mono", SAMPLE_RATE, threads=1)
            self.pieces = []
            self.begin_s = Fraction(frame.pts or 0, frame.sample_rate)
        elif has_changed:
            self.resampler = None
        if self.resampler is None:
            return
        time_s = Fraction(frame.pts or 0, frame.sample_rate)
        has_gap = abs(time_s - self.begin_s - Fraction(sum(map(len, self.pieces)), SAMPLE_RATE)) > LEAST_GAP_S
        if has_gap or not (self.cut.start_s or -math.inf) <= time_s < (self.cut.end_s or math.inf) - LEAD_S:
            self.resampler = None
            return
        self.pieces += [piece.to_ndarray()[0] for piece in self.resampler.resample(frame)]
        skipped = round(LEAD_S * SAMPLE_RATE)
        if sum(map(len, self.pieces)) >= skipped + EXCERPT_SAMPLES:
            samples = np.concatenate(self.pieces)[skipped : skipped + EXCERPT_SAMPLES]
            self.excerpts.append(Excerpt(self.begin_s + LEAD_S - self.cut.shift_s, samples))
            self.resampler = None


def list_audio_differences(result: Path, excerpts: dict[int, list[Excerpt]], shift_s: Fraction) -> list[str]:
    """Return a phrase on each audio track that does not decode to its excerpts. Raises MediaError.

    excerpts: by the number of the track among those with audio. shift_s: by which the container has moved all streams.
    """
    if not any(excerpts.values()):
        return []
    with open_container(result, packets_only=True) as container:
        indices = [stream.index for stream in container.streams.audio]
    differences = []
    for number, expected in excerpts.items():
        audible = (one for one in expected if one.samples.std() > SILENCE)
        if wrong := next((one for one in audible if not is_heard(result, indices[number], one, shift_s)), None):
            differences.append(f"audio {number + 1} differs from the source at {float(wrong.time_s):.2f} s")
    return differences


def is_heard(path: Path, index: int, expected: Excerpt, shift_s: Fraction) -> bool:
    begin_s = expected.time_s + shift_s - SEARCH_S
    length = EXCERPT_SAMPLES + round(2 * SEARCH_S * SAMPLE_RATE)
    found = excerpt(path, index, begin_s, begin_s - SEEK_MARGIN_S)[:length]
    correlation = np.correlate(found, expected.samples)
    best = int(correlation.argmax())
    norms = np.linalg.norm(found[best : best + EXCERPT_SAMPLES]) * np.linalg.norm(expected.samples)
    return bool(correlation[best] > MIN_CORRELATION * norms)
