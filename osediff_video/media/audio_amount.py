"""Measure where each audio track begins and how much it holds, by reading the file apart from any writer."""

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fractions import Fraction
from pathlib import Path

from av.audio.frame import AudioFrame
from av.packet import Packet

from osediff_video.media.accessors import get_stream
from osediff_video.media.audio import LEAD_IN_S
from osediff_video.media.container import Reader, UnreadableError, open_container, readable_packets
from osediff_video.media.cut import WHOLE, Cut
from osediff_video.media.demuxing.timeline import Timeline
from osediff_video.media.payload import without_adts
from osediff_video.media.reading.audio_decoder import AudioDecoder, describe_form
from osediff_video.media.reading.edits import Edits
from osediff_video.media.stream_plan import codec_name
from osediff_video.types import Jump

MARGIN_S = Fraction(1, 4)
"""Audio so near a cut may fall on either side: a copy is cut at a packet, TrueHD at a keyframe."""

PIECE_S = 0.1


@dataclass
class Amount:
    """Sum up audio. size: bytes of a copied track, and seconds of a converted one."""

    begin_s: Fraction | None = None
    size: float = 0

    def add(self, time_s: Fraction | None, size: float) -> None:
        if self.begin_s is None:
            self.begin_s = time_s
        self.size += size


class TrackMeter:
    """Measure one track. least, most: what of it a result of the cut must hold, and may."""

    def __init__(self, is_copied: bool, cut: Cut) -> None:
        self.decoder = None if is_copied else AudioDecoder()
        self.cut = cut
        self.least = Amount()
        self.most = Amount()
        self.forms: set[object] = set()
        self.end_s = -math.inf

    def see(self, packet: Packet) -> None:
        stamp = packet.dts if packet.pts is None else packet.pts
        time_s = None if stamp is None else stamp * packet.time_base
        if self.decoder is None:
            is_aac = codec_name(get_stream(packet)) == "aac"
            self.add(time_s, len(without_adts(bytes(packet))) if is_aac else packet.size)
        elif self.is_within(time_s, LEAD_IN_S):
            self.decode(packet)

    def decode(self, packet: Packet | None) -> None:
        """Count the frames of a packet; for None, those that the decoder still holds."""
        if self.decoder is None:
            return
        for frame in self.decoder.decode(packet):
            time_s = None if frame.pts is None else Fraction(frame.pts, frame.sample_rate)
            seconds = frame.samples / frame.sample_rate
            self.forms.add((self.decoder.context, describe_form(frame)))
            # where joined recordings overlap, a change of form or slow motion plays only one of them
            may_skip = len(self.forms) > 1 or self.cut.slowdown > 1
            overlaps = time_s is not None and time_s + seconds / 2 < self.end_s
            for offset_s, piece_s in split_frame(frame):
                self.add(None if time_s is None else time_s + offset_s, piece_s, is_optional=may_skip and overlaps)
            self.end_s = max(self.end_s, (time_s or 0) + seconds)

    def add(self, time_s: Fraction | None, size: float, is_optional: bool = False) -> None:
        if self.is_within(time_s, MARGIN_S):
            self.most.add(time_s, size)
        if self.is_within(time_s, -MARGIN_S) and not is_optional:
            self.least.add(time_s, size)

    def is_within(self, time_s: Fraction | None, margin_s: Fraction | int) -> bool:
        if time_s is None:
            return margin_s > 0 or not self.cut.is_part
        is_early = self.cut.start_s is not None and time_s < self.cut.start_s - margin_s
        return not is_early and (self.cut.end_s is None or time_s < self.cut.end_s + margin_s)


def split_frame(frame: AudioFrame) -> Iterator[tuple[Fraction, float]]:
    """Yield the offset and seconds of each piece. Converted audio is cut within a frame, which may last a second."""
    step = math.ceil(PIECE_S * frame.sample_rate)
    for first in range(0, frame.samples, step):
        yield Fraction(first, frame.sample_rate), min(step, frame.samples - first) / frame.sample_rate


def measure_tracks(
    path: Path,
    is_copied: Mapping[int, bool],
    cut: Cut = WHOLE,
    jumps: Sequence[Jump] = (),
    read: Reader = readable_packets,
    is_source: bool = True,
) -> dict[int, TrackMeter]:
    """Return the measures of some tracks, by index. Of a source, edit lists are applied. Raises MediaError."""
    meters = {index: TrackMeter(copied, cut) for index, copied in is_copied.items()}
    edits = {index: Edits() for index in meters}
    with open_container(path) as container, suppress(UnreadableError):
        timelines = {index: Timeline(container.format.name, list(jumps)) for index in meters if jumps}
        for packet in read(container, [container.streams[index] for index in meters]) if meters else ():
            if packet.size:
                index = get_stream(packet).index
                if jumps:
                    timelines[index].adjust(packet)
                for shown in edits[index].kept(packet) if is_source else [packet]:
                    meters[index].see(shown)
        for meter in meters.values():
            meter.decode(None)
    return meters
