"""Leave out the rest of an audio frame with which a cut recording begins. It is no audio, and MP4 may refuse it.

FFmpeg splits such a fragment at each false sync word, and counts each part as a frame. So the first frames after it
have wrong times. Later ones that have a position have a timestamp of their own.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from itertools import pairwise

import av
from av.audio.codeccontext import AudioCodecContext
from av.packet import Packet

from osediff_video.media.accessors import get_stream
from osediff_video.media.demuxing.successors import get_decoder

PARSED_CODECS = ("ac3", "eac3", "mp1", "mp2", "mp3", "dts")
"""Their frames are found by sync words, and decode without a header from the container."""

UNSURE_STAMPS = 2
"""While the parser finds its step, it can give a timestamp to the neighbouring frame."""

MOST_HELD = 1000
"""Packets of all streams that may wait for a timestamp. MPEG has one at least every 0.7 s."""


class TrackStart:
    """Collect the first packets of a track, until its fragments and the times of its first frames are known."""

    def __init__(self) -> None:
        self.fragments: list[Packet] = []
        self.frames: list[Packet] = []
        self.is_settled = False

    def see(self, packet: Packet) -> None:
        if self.is_settled:
            return
        if not is_parsed(packet):
            self.is_settled = True
            return
        # one part of a fragment may decode by chance, but hardly two in a row
        may_be_fragment = not self.frames or (len(self.frames) == 1 and packet.pos is None)
        if may_be_fragment and not decodes(packet):
            self.fragments += [*self.frames, packet]
            self.frames = []
            return
        self.frames.append(packet)
        stamped = [frame for frame in self.frames if frame.pos is not None]
        if not self.fragments:
            self.is_settled = len(self.frames) > 1
        elif len(stamped) > UNSURE_STAMPS:
            self.count_back()
            self.is_settled = True

    def count_back(self) -> None:
        """Let each frame end where the next begins, unless the clock jumps there."""
        for later, frame in pairwise(reversed(self.frames)):
            if later.pts is None or frame.pts is None or not frame.duration:
                return
            time = later.pts - frame.duration
            if abs(time - frame.pts) > len(self.fragments) * frame.duration:
                return
            frame.pts = frame.dts = time

    def settle(self) -> list[Packet]:
        """Stop waiting, and return the packets to leave out. A track of which nothing decodes keeps all."""
        left_out = self.fragments if self.frames else []
        self.fragments = []
        self.frames = []
        self.is_settled = True
        return left_out


def without_fragments(packets: Iterable[Packet]) -> Iterator[Packet]:
    """Yield all other packets, in their order."""
    starts: dict[int, TrackStart] = defaultdict(TrackStart)
    held: list[Packet] = []
    for packet in packets:
        held.append(packet)
        if packet.size:
            starts[get_stream(packet).index].see(packet)
        # an empty packet ends the file, and an error may follow it
        if not packet.size or len(held) >= MOST_HELD or all(start.is_settled for start in starts.values()):
            left_out = [fragment for start in starts.values() for fragment in start.settle()]
            yield from (one for one in held if one not in left_out)
            held = []
    yield from held


def is_parsed(packet: Packet) -> bool:
    context = get_stream(packet).codec_context
    return context is not None and context.codec.canonical_name in PARSED_CODECS


def decodes(packet: Packet) -> bool:
    decoder = AudioCodecContext.create(get_decoder(packet).name, "r")  # the stream's own would remember the packet
    assert isinstance(decoder, AudioCodecContext)
    try:
        decoder.decode(packet)
    except av.FFmpegError:
        return False
    return True
