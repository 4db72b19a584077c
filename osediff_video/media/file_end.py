"""Compare where a file ends with where its container says that it does."""

import re
from collections.abc import Mapping
from fractions import Fraction
from pathlib import Path
from typing import NamedTuple

from av.container import InputContainer
from av.packet import Packet
from av.video.stream import VideoStream

from image_core.storage.reading import open_input
from osediff_video.files.suffixes import PIPE
from osediff_video.media.container import FILE
from osediff_video.media.demuxing.holes import MOST_HEADER_BYTES, MOST_PADDING_BYTES
from osediff_video.media.demuxing.stdin import standard_input
from osediff_video.media.demuxing.timeline import frame_rate

TOLERANCE_S = Fraction(1, 4)
COUNT_TOLERANCE = 2
"""Some writers count a frame that they did not store."""

TRANSPORT_PACKETS = (188, 192, 204)
"""Bytes of a packet of a transport stream: plain, with a time code (M2TS), with error correction."""

GIF_END = re.compile(rb"\0(;.{0,256})?\Z", re.DOTALL)
"""The empty block that ends a frame, and the trailer. Some writers omit that, and others add a few bytes."""

PNG_END = b"\0\0\0\0IEND"

UNKNOWN_AVI_FRAMES = 1 << 30
"""FFmpeg writes this count where it cannot seek back to the header."""

GIF_BYTES_PER_PIXEL = 2
SECTOR_BYTES = 2048
INDEX_BYTES = 64
"""At most so much of a trailing index belongs to one frame and its audio."""


class Shortfall(NamedTuple):
    """Say why a file ends early, and until when its video should last; None where the file does not say."""

    reason: str
    promised_s: Fraction | None = None


class FileEnd:
    """Record the packets of a file, and report at the end what is missing.

    sought: reading did not begin at the start, so that packets cannot be counted. stays_until_s: until when the file
    says that the last image is shown, if it does.
    """

    def __init__(self, container: InputContainer, stream: VideoStream, sought: bool) -> None:
        self.container, self.stream, self.sought = container, stream, sought
        self.count, self.video_s, self.all_s = 0, Fraction(0), Fraction(0)
        self.last_s: Fraction | None = None
        self.longest_s = Fraction(0)
        self.stays_until_s: Fraction | None = None
        self.last_packet: Packet | None = None

    def see_video(self, packet: Packet) -> None:
        """Note a packet of the video; one that is empty counts too, but for that at the end, which has no time."""
        if packet.size or packet.pts is not None:
            self.count += 1
            self.last_packet = packet
            self.video_s = max(self.video_s, end_of(packet))
            self.all_s = max(self.all_s, self.video_s)
            if packet.dts is not None and packet.time_base:
                now_s = packet.dts * packet.time_base
                self.longest_s = max(self.longest_s, now_s - (now_s if self.last_s is None else self.last_s))
                self.last_s = now_s

    def see_other(self, packet: Packet) -> None:
        """Note a packet of another stream."""
        if packet.size:
            self.all_s = max(self.all_s, end_of(packet))

    def shortfall(self, jumped: bool, end_byte: int, ends_damaged: bool) -> Shortfall | None:
        """Return what is missing at the end of the file; None when all is there.

        end_byte: where the last packet ends. ends_damaged: one of the last frames is damaged.
        """
        name = self.container.format.name
        size = self.container.size or 0  # that of a pipe is None
        if self.container.name == str(PIPE):
            size = standard_input().position
        if name == "gif" and self.last_packet:  # the last packet takes in all that cannot be parsed
            decoder = self.stream.codec_context
            end_byte = size - self.last_packet.size + GIF_BYTES_PER_PIXEL * decoder.width * decoder.height
            ends_damaged = not GIF_END.search(bytes(self.last_packet))
        if name == "apng" and self.path.is_file():  # the demuxer drops an incomplete frame without a sign
            ends_damaged = ends_damaged or not has_png_end(self.path, end_byte)
        stop = f"at {float(self.video_s):.2f} s"
        if name == "mpegts" and all(size % length for length in TRANSPORT_PACKETS):
            return Shortfall(f"the file stops within a packet, {stop}")
        has_rest = size - end_byte > self.count_trailing_bytes(end_byte)
        if name != "mpegts" and (shortfall := self.compare_length(jumped, has_rest)):
            return shortfall
        if self.states_length:
            return None
        if has_rest:
            return Shortfall(f"the rest of the file cannot be read, {stop}")
        # a broadcast is cut anywhere, and the parts of a DVD title at any sector
        may_be_cut = name == "mpegts" or (name == "mpeg" and not size % SECTOR_BYTES)
        return Shortfall(f"the file stops within a frame, {stop}") if ends_damaged and not may_be_cut else None

    @property
    def path(self) -> Path:
        return Path(self.container.name.removeprefix(FILE))

    @property
    def states_length(self) -> bool:
        """Return whether the header holds the length. For other files FFmpeg measures what is left of them."""
        name = self.container.format.name
        if "matroska" in name or name == "flv":
            return bool(self.container.duration)
        return ("mov" in name or name == "avi") and bool(self.stream.frames)

    def count_trailing_bytes(self, end_byte: int) -> int:
        """Return how much may follow the last packet of an intact file: an index, and a second of padding."""
        if self.container.format.name in ("matroska,webm", "yuv4mpegpipe"):  # nothing, if written as a stream
            return MOST_HEADER_BYTES
        read_s = max(Fraction(1), self.video_s - Fraction(self.container.start_time or 0, 1_000_000))
        frames = max(int(read_s * frame_rate(self.stream)), self.stream.frames)
        return int(MOST_PADDING_BYTES + end_byte / read_s + INDEX_BYTES * frames)

    def compare_length(self, jumped: bool, has_rest: bool) -> Shortfall | None:
        """Return what the container promised beyond what came. has_rest: data that gave no packets ends the file.

        jumped: the times start again, so that durations mean nothing. An index that counts images is compared to the
        image; else the duration of the video's own track, or of the file, which is that of its longest stream.
        """
        name = self.container.format.name
        listed = len(self.stream.index_entries)  # of these FFmpeg reads what the edit list shows, fragments included
        is_fragmented = "mov" in name and not self.stream.frames  # it lists only the fragments that are left
        if "mov" in name and not self.sought:
            if self.count < listed - COUNT_TOLERANCE:
                end_s = None if is_fragmented else track_duration(self.stream, from_zero=False)
                return Shortfall(f"the index lists {listed} frames, the file holds {self.count}", end_s)
            if self.stream.frames:
                return None
        if jumped or self.stream.frames == UNKNOWN_AVI_FRAMES:
            return None
        # Matroska counts from zero, others from the first time in the file
        from_zero = "matroska" in name
        track_s = track_duration(self.stream, from_zero)
        reached, promised = self.video_s, track_s
        # the last image may be shown for long, which its packet need not say
        tolerance_s = max(TOLERANCE_S, self.longest_s)
        if name == "avi" and self.stream.frames and self.stream.average_rate:
            # FFmpeg shortens the duration of a cut file; the header's count, in images of one duration, stays
            step_s = 1 / self.stream.average_rate
            promised, tolerance_s = self.stream.frames * step_s, COUNT_TOLERANCE * step_s
            if not has_rest and is_whole_riff(self.path):
                self.stays_until_s = promised  # FFmpeg passes over empty chunks, which mean that nothing changes
                return None
        if promised is None:
            reached, promised = self.all_s, self.file_duration(from_zero)
        if promised is None or reached >= promised - tolerance_s:
            return None
        reason = f"at {float(reached):.2f} s of {float(promised):.2f} s the file stops"
        return Shortfall(reason, None if is_fragmented else promised)

    def file_duration(self, from_zero: bool) -> Fraction | None:
        """Return where the container says that its longest stream ends, in seconds."""
        if not self.container.duration:
            return None
        begin = 0 if from_zero else self.container.start_time or 0
        return Fraction(self.container.duration + begin, 1_000_000)


def end_of(packet: Packet) -> Fraction:
    """Return when what a packet holds ends, in seconds."""
    stamp = packet.dts if packet.pts is None else packet.pts
    if stamp is None or not packet.time_base:
        return Fraction(0)
    return (stamp + (packet.duration or 0)) * packet.time_base


def track_duration(stream: VideoStream, from_zero: bool) -> Fraction | None:
    """Return where the video's own track ends by its header or, in Matroska, by its statistics; in seconds."""
    if from_zero:  # what FFmpeg gives for a track of Matroska is the whole file's
        return tagged_duration(stream.metadata)
    if stream.duration and stream.time_base:
        return (stream.duration + (stream.start_time or 0)) * stream.time_base
    return None


def tagged_duration(tags: Mapping[str, str]) -> Fraction | None:
    """Return the time in a tag DURATION such as "00:00:24.000000000", in seconds."""
    words = next((value for key, value in tags.items() if key.upper().split("-")[0] == "DURATION"), "")
    parts = words.split(":")
    try:
        numbers = [Fraction(part) for part in parts]
    except ValueError, ZeroDivisionError:
        return None
    return numbers[0] * 3600 + numbers[1] * 60 + numbers[2] if len(numbers) == 3 and len(words) < 40 else None


def has_png_end(path: Path, end_byte: int) -> bool:
    """Return whether the last chunk of a PNG follows the last packet, which ends at `end_byte`."""
    with open_input(path) as file:
        file.seek(max(0, end_byte - MOST_PADDING_BYTES))
        return PNG_END in file.read(2 * MOST_PADDING_BYTES)


def is_whole_riff(path: Path) -> bool:
    """Return whether a file is as long as its RIFF chunks say: one, or with OpenDML several in a row."""
    if not path.is_file():
        return False
    size, at = path.stat().st_size, 0
    with open_input(path) as file:
        while at < size:
            file.seek(at)
            head = file.read(8)
            length = int.from_bytes(head[4:], "little")
            if head[:4] != b"RIFF" or not length:
                break
            at += 8 + length + length % 2
    return 0 < at <= size + 1
