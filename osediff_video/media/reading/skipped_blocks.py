"""Notice where the Matroska demuxer has skipped damaged blocks: it goes on at the next cluster and flags nothing."""

from collections.abc import Callable
from dataclasses import dataclass

from av.packet import Packet

from osediff_video.media.demuxing.timeline import LONGEST_REORDERING

MOST_HEADER_BYTES = 256
"""Between the payloads of two blocks lie the headers of a block, a group and a cluster."""


@dataclass
class Skip:
    """Hold the latest video timestamp before skipped bytes, and the later ones that have followed."""

    before: int
    after: list[int]


class SkippedBlocks:
    """Watch all packets of a file for skipped bytes at which the video has a gap. Alone, either is normal.

    frame_ticks: usual duration of a frame. report: called with the timestamp at which frames are missing.
    """

    def __init__(self, frame_ticks: int, report: Callable[[int], None]) -> None:
        self.frame_ticks = frame_ticks
        self.report = report
        self.position: int | None = None
        self.end = 0
        self.latest: int | None = None
        self.skip: Skip | None = None

    def see(self, packet: Packet, is_video: bool) -> None:
        """Take the next packet; the flushing ones too."""
        if packet.pos is None:
            self.settle()
            return
        if packet.pos != self.position:  # laced packets share a position
            if self.latest is not None and packet.pos - self.end > MOST_HEADER_BYTES:
                self.skip = self.skip or Skip(self.latest, [])
            self.position = self.end = packet.pos
        self.end += packet.size + sum(data.data_size for data in packet.iter_sidedata())
        if is_video and packet.pts is not None:
            self.see_time(packet.pts)

    def see_time(self, pts: int) -> None:
        self.latest = pts if self.latest is None else max(self.latest, pts)
        if self.skip and pts > self.skip.before:
            self.skip.after.append(pts)
            if len(self.skip.after) > LONGEST_REORDERING:
                self.settle()

    def settle(self) -> None:
        if self.skip and self.skip.after and min(self.skip.after) - self.skip.before > 1.75 * self.frame_ticks:
            self.report(self.skip.before + self.frame_ticks)
        self.skip = None
