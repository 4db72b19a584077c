"""Find whether a file ends early. That takes evidence in its bytes; a stated duration only measures the loss."""

import re
import struct
from collections import deque
from collections.abc import Mapping
from fractions import Fraction
from itertools import pairwise
from typing import NamedTuple

from av.packet import Packet

from osediff_video.media.demuxing import file_tail
from osediff_video.media.demuxing.holes import LEAST_ZEROS, MOST_HEADER_BYTES, MOST_PADDING_BYTES, Holes
from osediff_video.media.demuxing.stdin import standard_input
from osediff_video.media.demuxing.transport import STRIDES
from osediff_video.media.demuxing.transport_end import read_unfinished_packet

TOLERANCE_S = Fraction(1, 4)
COUNT_TOLERANCE = 2  # some writers count a frame that they did not store
UNKNOWN_AVI_FRAMES = 1 << 30  # FFmpeg's count where it cannot seek back to the header
SECTOR_BYTES = 2048
HEAD_BYTES = 4096
SCAN_BYTES = 1 << 22
RECENT_FRAMES = 32  # twice as many as H.264 may reorder

SIZED, UNSIZED = ("matroska,webm", "asf", "flv"), ("mxf", "rm", "ivf")
"""Formats that state a duration, with a size and without. Of the latter, the duration is the only evidence."""

ENDINGS = re.compile(rb"\x1c\x53\xbb\x6b|\x12\x54\xc3\x67|\x11\x4d\x9b\x74|idx1|ix00|\d\dd[bc]\0{4}|mfra")
"""What follows the last frame: Matroska's cues, tags or seek head, an index, or an empty chunk of AVI."""

FILE_STARTS = b"FLV\x01", b"\x30\x26\xb2\x75", b"\x1a\x45\xdf\xa3"
"""Of FLV, ASF and Matroska."""

FRAME_STARTS = {
    "matroska,webm": rb"(?s)[\xa0\xa3].{1,3}[\x81-\x84]|\x1f\x43\xb6\x75",
    "flv": rb"(?s)\0.{3}[\x08\x09]\0(?!\0[\0-\x0f])",  # a tag that is longer than the mark at the end
    "yuv4mpegpipe": b"FRAME",
}
"""Of formats whose demuxers drop an incomplete frame without a sign."""


class Shortfall(NamedTuple):
    """Say why a file ends early, and until when its video should last; None where the file does not say."""

    reason: str
    promised_s: Fraction | None = None


class FileEnd:
    """Record the packets of the file that `holes` watches, and report at the end what is missing.

    sought: reading did not begin at the start, so that packets cannot be counted. stays_until_s: until when a whole
    file says that the last frame is shown, which its packet need not say.
    """

    def __init__(self, holes: Holes, sought: bool) -> None:
        self.holes, self.sought = holes, sought
        self.stream, self.name = holes.stream, holes.container_format
        self.stated_bytes = self.read_stated_size()
        self.count = 0
        self.hides_frames = False
        self.video_s = self.all_s = Fraction(0)
        self.stays_until_s: Fraction | None = None
        self.last = Packet()
        self.recent: deque[tuple[int, int]] = deque(maxlen=RECENT_FRAMES)  # when each is decoded, and shown

    def see(self, packet: Packet, is_video: bool) -> None:
        """Note a packet; one that is empty counts too, but for that at the end, which has no time."""
        if packet.size or packet.pts is not None:
            self.last = packet
            self.all_s = max(self.all_s, end_of(packet))
            if is_video:
                self.count += 1
                self.hides_frames |= packet.is_discard
                self.video_s = max(self.video_s, end_of(packet))
                if packet.dts is not None and packet.pts is not None:
                    self.recent.append((packet.dts, packet.pts))

    def shortfall(self, size: int | None, whole_s: Fraction, jumped: bool) -> Shortfall | None:
        """Return what is missing, if any. size, whole_s: of the file. jumped: its times start again somewhere."""
        size = size or standard_input().position
        reached_s, stated_s = self.compare_length(whole_s)
        listed = len(self.stream.index_entries)  # of these FFmpeg reads what the edit list shows, fragments included
        if "mov" in self.name and not self.sought and self.count < listed - COUNT_TOLERANCE:
            return Shortfall(f"the index lists {listed} frames, the file holds {self.count}", stated_s)
        if "mov" in self.name and self.holes.path.is_file() and file_tail.has_cut_fragment(self.holes):
            return self.report_cut_frame()
        if self.has_unread_file():
            return Shortfall("an appended video cannot be read whole; join the files with a video tool")
        if self.name == "mpegts":
            return self.check_transport_stream(size)
        if stated_s is None:
            return self.report_cut_frame() if self.stops_within_frame(size) else None
        tolerance_s = COUNT_TOLERANCE * stated_s / self.stream.frames if self.name == "avi" else TOLERANCE_S
        is_short = not jumped and reached_s < stated_s - tolerance_s
        if is_short and self.lacks_bytes(size):
            return Shortfall(f"at {float(reached_s):.2f} s of {float(stated_s):.2f} s the file stops", stated_s)
        if self.stated_bytes and (is_short or self.name == "avi"):  # FFmpeg passes over the empty chunks of a still
            self.stays_until_s = stated_s
        return None

    def check_transport_stream(self, size: int) -> Shortfall | None:
        """Do as `shortfall`. A broadcast is cut after any packet, and that is no loss."""
        holes = self.holes
        packet = read_unfinished_packet(holes, size)
        if packet and self.lacks_reordered_frames():
            return Shortfall(f"the file stops at {float(self.video_s):.2f} s, and lacks frames before its last")
        if packet and packet.cuts_video(self.stream.id, self.stream.codec_context.name):
            return self.report_cut_frame()
        is_uneven = all(size % stride for stride in STRIDES) or self.has_rest(size)
        is_damaged = holes.is_near(holes.latest_s, holes.latest_s, holes.damaged)
        return self.report_cut_frame() if is_uneven and is_damaged else None

    def has_unread_file(self) -> bool:
        """Return whether a second file follows the last packet. Joined with `cat`, most formats give only the first."""
        holes = self.holes
        if "mov" in self.name and holes.path.is_file():
            # FFmpeg reads the fragments of a second file, but hides the first of them
            return file_tail.has_appended_movie(holes, 0 if self.hides_frames else holes.end_byte)
        if self.name == "ogg":
            return file_tail.has_chained_ogg(holes)
        return self.stated_bytes >= holes.end_byte > 0 and holes.read(int(self.stated_bytes), 4) in FILE_STARTS

    def report_cut_frame(self) -> Shortfall:
        return Shortfall(f"the file stops within a frame, at {float(self.video_s):.2f} s")

    def is_only_trailer(self, size: int | None) -> bool:
        """Return whether the bytes at which the demuxer gave up follow a whole Y4M. Of a pipe they are not known."""
        if self.name != "yuv4mpegpipe" or not size or not self.holes.path.is_file() or self.stops_within_frame(size):
            return False
        starts = range(self.holes.end_byte, size, SCAN_BYTES)
        return not any(b"FRAME" in self.holes.read(start, SCAN_BYTES + len(b"FRAME")) for start in starts)

    def compare_length(self, whole_s: Fraction) -> tuple[Fraction, Fraction | None]:
        """Return where the video, or else the longest stream, ends; and where the header says so, if it does."""
        stream = self.stream
        if self.name == "avi" and 0 < stream.frames < UNKNOWN_AVI_FRAMES and stream.average_rate:
            return self.video_s, stream.frames / stream.average_rate  # FFmpeg shortens the duration of a cut file
        if "mov" in self.name and stream.frames and stream.duration and stream.time_base:
            return self.video_s, (stream.duration + (stream.start_time or 0)) * stream.time_base
        if "matroska" in self.name and 0 < tagged_duration(stream.metadata) <= whole_s:
            return self.video_s, tagged_duration(stream.metadata)
        return self.all_s, whole_s if whole_s and self.name in (*SIZED, *UNSIZED) else None

    def read_stated_size(self) -> float:
        """Return the bytes that a file has by its header; 0 if it was written as a stream, or does not say."""
        head = self.holes.read(0, HEAD_BYTES)
        if "matroska" in self.name and (found := re.search(rb"(?s)\x18\x53\x80\x67([^\0].{7})", head)):
            length = 9 - found[1][0].bit_length()
            unknown = (1 << 7 * length) - 1
            size = int.from_bytes(found[1][:length]) & unknown
            return 0 if size == unknown else found.start(1) + length + size
        if self.name == "asf" and (found := re.search(rb"(?s)\xa1\xdc\xab\x8c.{36}(.{8})", head)):
            return int.from_bytes(found[1], "little")
        if self.name == "flv" and (found := re.search(rb"(?s)filesize\0(.{8})", head)):
            return float(struct.unpack(">d", found[1])[0])
        size = 0
        while (chunk := self.holes.read(size + size % 2, 8)).startswith(b"RIFF"):  # OpenDML has several
            size += size % 2 + 8 + int.from_bytes(chunk[4:], "little")
        return size

    def lacks_bytes(self, size: int) -> bool:
        """Return whether a file that states its duration is cut off, or ends in zeros or other unreadable data."""
        if "mov" in self.name:
            return self.sought and self.stream.index_entries[-1].pos >= size
        if self.name in UNSIZED or self.stated_bytes > size:
            return True
        end_byte = int(self.stated_bytes) if self.stated_bytes > 0 else size
        is_zeroed = self.holes.read(end_byte - MOST_HEADER_BYTES, MOST_HEADER_BYTES) == bytes(MOST_HEADER_BYTES)
        return is_zeroed or self.has_rest(end_byte) or self.stops_within_frame(size)

    def has_rest(self, size: int) -> bool:
        """Return whether more follows the last packet than the container's own ending, or a second of padding."""
        end_byte = self.holes.end_byte
        padding = MOST_PADDING_BYTES + end_byte / max(1, self.count * self.holes.frame_s)
        most = MOST_HEADER_BYTES if self.name in (*FRAME_STARTS, "avi") else padding
        near = self.holes.read(end_byte - MOST_HEADER_BYTES, 2 * MOST_HEADER_BYTES)
        return size - end_byte > most and not ENDINGS.search(near)

    def lacks_reordered_frames(self) -> bool:
        """Return whether the last frames leave a gap for others, which would have been stored after them."""
        steps = [later - earlier for (earlier, _), (later, _) in pairwise(self.recent)]
        if not steps or min(steps) <= 0:
            return False
        shown = sorted(pts for _, pts in self.recent)
        gaps = [later - earlier for earlier, later in pairwise(shown) if later > self.recent[-1][0]]
        return max(gaps, default=0) > 1.75 * max(steps)  # soft telecine shows a frame 1.5 times as long

    def stops_within_frame(self, size: int) -> bool:
        """Return whether the data stops within a frame, at the end of the file or before bytes that give none."""
        holes = self.holes
        if self.name == "gif":  # the last packet takes in all that cannot be parsed
            return file_tail.is_cut_gif(bytes(self.last))
        if self.name == "apng":
            return b"IEND" not in holes.read(holes.end_byte - MOST_HEADER_BYTES, MOST_PADDING_BYTES)
        if self.name == "ogg":
            return file_tail.is_cut_ogg(holes, size)
        if self.has_rest(size):
            start = FRAME_STARTS.get(self.name)
            is_dropped = start and re.search(start, holes.read(holes.end_byte, 24))
            return bool(is_dropped) or holes.ends_damaged or bytes(self.last).endswith(bytes(LEAST_ZEROS))
        is_split = self.name == "mpeg" and size % SECTOR_BYTES == 0  # as the parts of a DVD title are
        return holes.ends_damaged and not is_split


def end_of(packet: Packet) -> Fraction:
    """Return when what a packet holds ends, in seconds."""
    stamp = packet.dts if packet.pts is None else packet.pts
    if stamp is None or not packet.time_base:
        return Fraction(0)
    return (stamp + (packet.duration or 0)) * packet.time_base


def tagged_duration(tags: Mapping[str, str]) -> Fraction:
    """Return the seconds in a tag DURATION, or 0. One with a language may be copied from a longer file."""
    keys = [key for key in tags if key.upper().split("-")[0] == "DURATION"]
    found = re.fullmatch(r"(\d{1,9}):(\d\d?):(\d\d?(?:\.\d{1,20})?)", tags[min(keys, key=len)]) if keys else None
    return int(found[1]) * 3600 + int(found[2]) * 60 + Fraction(found[3]) if found else Fraction(0)
