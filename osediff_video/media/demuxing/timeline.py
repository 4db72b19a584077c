"""Read the time stamps of containers: what they mean, where clocks start again, and when each image is shown."""

from bisect import insort
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from fractions import Fraction
from typing import NamedTuple

from av.packet import Packet
from av.video.frame import VideoFrame
from av.video.stream import VideoStream

from osediff_video.media.accessors import read_rational
from osediff_video.types import Jump

DECODING_TIMES_ONLY = ("avi", "asf")
"""Formats that store when an image is decoded, not when it is shown: FFmpeg makes up the rest, and wrongly."""

NO_DECODING_TIMES = ("matroska,webm", "nut")
"""Formats that store only when an image is shown: the decoding times that FFmpeg guesses may fall after a still."""

FALLBACK_RATE = Fraction(25)

LEAST_GIF_DELAY = 2
SHORT_GIF_DELAY = 10
"""In hundredths of a second: browsers show a frame with a delay below the first for the second."""

LONGEST_REORDERING = 16
"""So many images at most come between the decoding of one and its presentation (H.264, A.4.2)."""

MOST_COMPARED = 128
"""A repeated stamp is looked for among so many, because hours of damaged packets may wait for a frame."""

FIELD_PICTURES = ("h264", "hevc", "mpeg2video", "vc1")
"""Codecs in which a packet may hold one of an image's two fields."""

BACK_S = Fraction(1, 2)
"""Decoding times of a stream grow; where they fall by more than this, another recording begins."""

FORWARD_S = Fraction(10)
"""In a transport stream a gap of more than this is a clock that was set anew, as FFmpeg's own tool takes it too."""


def frame_rate(stream: VideoStream) -> Fraction:
    """Return the average rate; FFmpeg's guess where the average is above it, and so that of the clock's ticks."""
    average, guess = (read_rational(rate) for rate in (stream.average_rate, stream.base_rate))
    return average if average and not 0 < guess < average else guess or FALLBACK_RATE


def with_true_stamps(packet: Packet, container_format: str) -> Packet:
    """Return a packet without the time of presentation that FFmpeg made up: its place in the file says more."""
    if container_format in DECODING_TIMES_ONLY and packet.dts is not None:
        packet.pts = packet.dts
    return packet


def with_browser_delays(packets: Iterable[Packet]) -> Iterator[Packet]:
    """Yield the frames of a GIF at the times at which browsers show them. It is always read from its beginning."""
    added = 0
    for packet in packets:
        if packet.pts is not None:
            packet.pts = packet.dts = packet.pts + added
            if packet.duration is not None and packet.duration < LEAST_GIF_DELAY:
                added += SHORT_GIF_DELAY - packet.duration
                packet.duration = SHORT_GIF_DELAY
        yield packet


class Shown(NamedTuple):
    """Say what is on the screen from a time on; the image before another that was `lost`, None where there is none."""

    frame: VideoFrame | None
    pts: int | None
    lost: bool = False


class Presentation:
    """Find the time of each image of a decoder, which gives them in the order in which they are shown.

    A frame has the stamp of its packet. Some files stamp packets in the order of decoding (AVI, and whatever was copied
    from it), so that the times of frames jump ahead and fall. Frames are held until no earlier stamp is left that one
    may still come for, and share their stamps out in order. An image that did not come by then is lost, unless its
    packet said that there is none.
    """

    def __init__(self, codec: str, container_format: str) -> None:
        self.may_have_fields = codec in FIELD_PICTURES and container_format not in DECODING_TIMES_ONLY
        self.coming: list[int] = []  # sorted stamps of packets whose frames have not come
        self.repeats: set[int] = set()  # those of them that may mean the image before
        self.held: list[tuple[VideoFrame, int]] = []
        self.image: VideoFrame | None = None
        self.begin: int | None = None
        self.last: int | None = None
        self.has_fields = False

    def send(self, packet: Packet, repeats: bool) -> None:
        """Note a packet that holds an image which is shown, or (`repeats`) may only say that the last one stays."""
        if packet.pts is None:
            return
        if self.begin is None:  # images before the first key frame need others that the file does not hold
            self.begin = packet.pts if packet.is_keyframe else -(1 << 62)
        if packet.pts >= self.begin and packet.pts not in self.coming[-MOST_COMPARED:]:
            insort(self.coming, packet.pts)
            if repeats:
                self.repeats.add(packet.pts)

    def receive(self, frame: VideoFrame) -> Iterator[Shown]:
        """Take the next frame; yield what is certain by now."""
        stamp = frame.pts
        if stamp is None:
            yield from self.settle()
            self.image = frame
            yield Shown(frame, None)
            return
        if stamp in self.coming:
            self.coming.remove(stamp)
        self.has_fields = frame.interlaced_frame and self.may_have_fields
        if self.has_fields and self.last is not None:
            self.coming = [time for time in self.coming if not is_second_field(time, self.last, stamp)]
        self.held.append((frame, stamp))
        self.last = stamp
        if not self.missing() or len(self.held) > LONGEST_REORDERING:
            yield from self.settle()

    def missing(self) -> list[int]:
        """Return the stamps before the latest that came for which no frame has come."""
        latest = max((stamp for _, stamp in self.held), default=None)
        return [] if latest is None else [time for time in self.coming if time < latest]

    def settle(self) -> Iterator[Shown]:
        """Yield the frames that are held with their stamps in order, and between them what did not come."""
        missing, held = self.missing(), self.held
        self.coming, self.held = self.coming[len(missing) :], []
        stamps = sorted(stamp for _, stamp in held)
        for (frame, _), stamp in zip(held, stamps, strict=True):
            while missing and missing[0] < stamp:
                yield self.absent(missing.pop(0))
            self.image = frame
            yield Shown(frame, stamp)

    def end(self) -> Iterator[Shown]:
        """Yield the rest when the decoder is empty."""
        yield from self.settle()
        if not (self.has_fields and len(self.coming) == 1):  # the second field of the last image
            yield from map(self.absent, self.coming)

    def absent(self, stamp: int) -> Shown:
        return Shown(self.image, stamp, lost=stamp not in self.repeats)


def is_second_field(time: int, before: int, after: int) -> bool:
    """Return whether a packet at `time` can be the second field of a frame: it lies halfway between two frames."""
    return abs((time - before) * 2 - (after - before)) * 4 < after - before


@dataclass
class Timeline:
    """Continue the times of one stream where they jump.

    container_format: FFmpeg's name. known: the jumps of the video, which other streams follow; None finds them.
    audio_s: from when to when the latest audio has played without a jump.
    """

    container_format: str
    known: list[Jump] | None = None
    audio_s: tuple[Fraction, Fraction] | None = None
    jumps: list[Jump] = field(default_factory=list)
    last_s: Fraction | None = None
    end_s: Fraction = Fraction(0)
    step_s: Fraction = Fraction(0)
    by_s: Fraction = Fraction(0)

    def adjust(self, packet: Packet) -> None:
        """Move a packet, in the order of the file, onto the continuous clock."""
        is_guessed = self.container_format in NO_DECODING_TIMES
        stamp = packet.pts if is_guessed or packet.dts is None else packet.dts
        if stamp is None or not packet.time_base:
            return
        base = read_rational(packet.time_base)
        time_s = stamp * base
        # times of presentation may well fall, but not at a key frame; so may those that an edit list leaves out
        if is_guessed and not packet.is_keyframe:
            self.last_s = max(time_s, self.last_s or time_s)
        elif (is_guessed or packet.dts is not None) and not packet.is_discard:
            if not self.catch_up(packet, time_s) and self.last_s is not None:
                step_s = time_s - self.last_s
                if self.is_jump(self.last_s, time_s):
                    self.jump(time_s, packet.pos)
                elif step_s > 0:
                    self.step_s = step_s
            self.last_s = time_s
        by = round(self.by_s / base)
        if by:
            packet.dts = None if packet.dts is None else packet.dts + by
            packet.pts = None if packet.pts is None else packet.pts + by
        lasts_s = packet.duration * base if packet.duration else self.step_s  # a transport stream says no durations
        self.end_s = max(self.end_s, time_s + self.by_s + lasts_s)

    def catch_up(self, packet: Packet, time_s: Fraction) -> bool:
        """Take the video's jumps that lie before a stream's first packet, or in its pause; return whether any do."""
        is_playing = self.last_s is not None and abs(time_s - self.last_s) <= FORWARD_S
        if is_playing or not self.known or packet.pos is None:
            return False
        passed = [jump for jump in self.known if jump.position is not None and jump.position <= packet.pos]
        if len(passed) <= len(self.jumps):
            return False
        self.jumps = passed
        self.by_s = passed[-1].by_s
        return True

    def hear(self, packet: Packet) -> None:
        """Note a packet of audio: where it plays on through a gap in the video, the picture only stands still."""
        if packet.pts is not None and packet.time_base:
            time_s = packet.pts * packet.time_base
            begin_s, end_s = self.audio_s or (time_s, time_s)
            self.audio_s = (begin_s if abs(time_s - end_s) < FORWARD_S else time_s), time_s

    def is_jump(self, last_s: Fraction, time_s: Fraction) -> bool:
        """Return whether the clock starts again between two packets."""
        begin_s, end_s = self.audio_s or (last_s, last_s)
        known_s = max(last_s, end_s) if begin_s < last_s + FORWARD_S else last_s
        return time_s < last_s - BACK_S or (self.container_format == "mpegts" and time_s > known_s + FORWARD_S)

    def jump(self, time_s: Fraction, position: int | None) -> None:
        """Shift times so that they continue after the last packet, or as those of the video do."""
        number = len(self.jumps)
        if self.known is not None:
            if number >= len(self.known):
                return
            self.by_s = self.known[number].by_s
        else:
            self.by_s = self.end_s - time_s
        self.jumps.append(Jump(self.end_s, self.by_s, position))
