"""Measure the video that is lost within a file. Demuxers skip damaged data silently, and leave a gap in the times.

A gap alone is normal, as in a screen recording. It is a hole only if there is a sign of damage beside it.
"""

import math
from bisect import bisect, insort
from collections.abc import Callable
from pathlib import Path

from av.packet import Packet
from av.video.stream import VideoStream

from image_core.storage.reading import open_input
from osediff_video.files.suffixes import PIPE
from osediff_video.media.demuxing.stdin import standard_input

MOST_HEADER_BYTES = 256
"""Between the payloads of two Matroska blocks lie the headers of a block, a group and a cluster."""

MOST_PADDING_BYTES = 1 << 16
LEAST_ZEROS = 16  # with fewer, whole data may end
NEAR_FRAMES = 6
"""Reordering puts a damaged frame up to so many frames away from its gap."""


class Holes:
    """Watch the packets of a file, and the frames that they decode to. Times are seconds on the continuous clock.

    frame_s: usual duration of a frame. report: called with the start and the end of lost video.
    """

    def __init__(self, path: Path, stream: VideoStream, frame_s: float, report: Callable[[float, float], None]) -> None:
        self.path = path
        self.stream = stream
        self.container_format = stream.container.format.name
        self.frame_s = frame_s
        self.report = report
        self.skipped: list[float] = []  # where bytes gave no packets
        self.damaged: list[float] = []  # where the decoder failed
        self.flagged: list[float] = []  # where the demuxer lacks data, as it does between joined recordings too
        self.end_byte = 0
        self.first: tuple[float, int] | None = None  # time and position of the first video packet
        self.video_byte: int | None = None
        self.latest_s = -math.inf
        self.shown_until_s = math.inf

    def see_packet(self, packet: Packet) -> None:
        """Note a packet of any stream."""
        if packet.is_corrupt:
            insort(self.flagged, self.latest_s)
        if packet.pos is None:
            return
        limit = MOST_HEADER_BYTES if "matroska" in self.container_format else MOST_PADDING_BYTES
        if packet.pos - self.end_byte > limit and not self.is_padding((self.end_byte + packet.pos) // 2):
            insort(self.skipped, self.latest_s)
        self.end_byte = max(self.end_byte, packet.pos)  # laced packets share a position
        self.end_byte += packet.size + sum(data.data_size for data in packet.iter_sidedata())

    def is_padding(self, position: int) -> bool:
        """Return whether skipped bytes may only keep the bit rate of an MPEG stream constant; those are not zeros."""
        return "mpeg" in self.container_format and self.read(position, 4096) != bytes(4096)

    def read(self, start: int, count: int) -> bytes:
        """Return a part of the file; of a pipe, what is still remembered."""
        start = max(0, start)
        if not self.path.is_file():
            return bytes(standard_input().past[start : start + count]) if self.path == PIPE else b""
        with open_input(self.path) as file:
            file.seek(min(start, self.path.stat().st_size))  # a damaged header may name more than the disk can seek
            return file.read(count)

    def see_video(self, packet: Packet, leap_s: float) -> None:
        """Note a packet of the video. leap_s: the gap before it that was closed as a jump of the clock."""
        if packet.pts is None or not packet.time_base:
            return
        time_s = float(packet.pts * packet.time_base)
        self.latest_s = max(self.latest_s, time_s)
        if packet.pos is None:
            return
        self.first = self.first or (time_s, packet.pos)
        if self.video_byte is not None:
            if self.container_format == "avi" and (count := self.count_listed(self.video_byte, packet.pos)) > 1:
                self.report(time_s, time_s + (count - 1) * self.frame_s)  # its times only count the packets read
            elif leap_s > 0 and self.is_near(time_s, time_s, self.skipped, self.flagged):
                first_s, first_byte = self.first
                usual_bytes = leap_s * (self.video_byte - first_byte) / max(time_s - first_s, self.frame_s)
                if packet.pos - self.video_byte > max(usual_bytes / 4, MOST_PADDING_BYTES):  # a join skips none
                    self.report(time_s, time_s + leap_s)
        self.video_byte = packet.pos

    def count_listed(self, after: int, until: int) -> int:
        """Return how many frames the index lists between two positions."""
        entries = self.stream.index_entries
        return bisect(entries, until, key=lambda one: one.pos) - bisect(entries, after, key=lambda one: one.pos)

    def see_damage(self, time_s: float) -> None:
        """Note a frame that was concealed or did not decode."""
        if "matroska" not in self.container_format:  # there the skipped bytes tell exactly
            insort(self.damaged, time_s)

    def see_frame(self, time_s: float, is_key: bool) -> None:
        """Note the next frame in the order of presentation, and report a hole before it."""
        begin_s = self.shown_until_s
        self.shown_until_s = time_s + self.frame_s
        lists_frames = "mov" in self.container_format or self.container_format in ("avi", "gif", "apng")
        if lists_frames or time_s - begin_s < 0.75 * self.frame_s:
            return
        flagged = [] if is_key else self.flagged  # another recording begins with a key frame
        if self.is_near(begin_s, time_s, self.skipped, self.damaged, flagged):
            self.report(begin_s, time_s)

    def is_near(self, begin_s: float, end_s: float, *signs: list[float]) -> bool:
        """Return whether any of the sorted lists has a time in or near a span."""
        margin_s = NEAR_FRAMES * self.frame_s
        return any(bisect(times, begin_s - margin_s) < bisect(times, end_s + margin_s) for times in signs)

    @property
    def ends_damaged(self) -> bool:
        """Return whether one of the latest frames has a sign of damage."""
        return self.is_near(self.latest_s, self.latest_s, self.damaged, self.flagged)
