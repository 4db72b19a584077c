"""Find the unfinished packet with which a transport stream stops."""

from typing import NamedTuple

from osediff_video.media.demuxing.holes import LEAST_ZEROS, MOST_PADDING_BYTES, Holes
from osediff_video.media.demuxing.transport import PACKET_BYTES, STRIDES, SYNC

TAIL_BYTES = 4096
PID_MASK = 0x1FFF
SYNC_BYTES = bytes([SYNC]) * 5  # of so many packets in a row

STUFFED_WITH_ZEROS = ("mpeg1video", "mpeg2video")
"""A whole frame of these may end in zeros. Their decoder notices one that is cut."""


class UnfinishedPacket(NamedTuple):
    """Hold the first bytes of a packet. is_filled: enough zeros follow to complete it."""

    data: bytes
    is_filled: bool

    def cuts_video(self, pid: int, codec: str) -> bool:
        """Return whether a part of the video with this PID is missing."""
        if self.is_filled and codec in STUFFED_WITH_ZEROS:
            return False
        return len(self.data) > 2 and int.from_bytes(self.data[1:3]) & PID_MASK == pid


def read_unfinished_packet(holes: Holes, size: int) -> UnfinishedPacket | None:
    """Return the part of a packet with which a file of this size ends, perhaps before zeros."""
    end_byte = find_final_zeros(holes, size)
    tail = holes.read(end_byte - TAIL_BYTES, min(end_byte, TAIL_BYTES))
    zeros = size - end_byte
    for stride in STRIDES:
        for count in range(stride, 0, -1):  # the longest first, since a PID may look like a sync byte
            if tail[-count::-stride].startswith(SYNC_BYTES):
                missing = PACKET_BYTES - count
                is_cut = zeros < missing or (missing >= LEAST_ZEROS and zeros > stride - count)
                return UnfinishedPacket(tail[-count:], is_filled=zeros >= missing) if is_cut else None
    return None


def find_final_zeros(holes: Holes, size: int) -> int:
    """Return where the zeros begin with which a file ends; its size if there are none."""
    while chunk := holes.read(size - MOST_PADDING_BYTES, min(size, MOST_PADDING_BYTES)):
        data = chunk.rstrip(b"\0")
        size -= len(chunk) - len(data)
        if data:
            break
    return size
