"""Show FFmpeg a transport stream as one programme whose tables never change.

The view begins with a table of all streams that the programme ever has. A stream that continues a track in the same
codec gets the track's PID, and all other packets become null packets. Nothing else moves.
"""

import io
from bisect import bisect_right
from itertools import count

import numpy as np

from image_core.storage.reading import InputFile
from osediff_video.media.demuxing import transport
from osediff_video.media.demuxing.programme import FIRST_FREE_PID, Programme, Span

BLOCK_PACKETS = 512


class ProgrammeView:
    """Be a file for `Feed`. window: the bytes of the file that follow the table."""

    def __init__(self, file: InputFile, programme: Programme, window: range) -> None:
        self.file = file
        self.path = file.path
        self.programme = programme
        self.window = window
        self.header = pack_header(programme)
        self.starts = [0, *(span.start for span in programme.spans)]
        self.routes = list_routes(programme)
        self.position = 0
        self.block = b""
        self.block_start = 0

    def tell(self) -> int:
        return self.position

    def seek(self, offset: int, whence: int) -> int:
        origins = {io.SEEK_SET: 0, io.SEEK_CUR: self.position, io.SEEK_END: len(self.header) + len(self.window)}
        self.position = max(0, origins[whence] + offset)
        return self.position

    def close(self) -> None:
        self.file.close()

    def locate(self, position: int) -> int:
        """Return the place in the file of a place in the view."""
        return position - len(self.header) + self.window.start

    def read(self, size: int) -> bytes:
        """Return at most `size` bytes. Raises ReadError."""
        if self.position < len(self.header):
            data = self.header[self.position : self.position + size]
        else:
            place = self.locate(self.position)
            if not 0 <= place - self.block_start < len(self.block):
                self.load_block(place)
            size = max(0, min(size, self.window.stop - place))
            data = self.block[place - self.block_start :][:size]
        self.position += len(data)
        return data

    def load_block(self, place: int) -> None:
        stride = self.programme.stride
        length = BLOCK_PACKETS * stride
        grid = place - (place - self.programme.first_byte) % length
        # with margins, in case that lost bytes have shifted a header across an edge
        margin = transport.SYNC_RUN * stride
        first = max(grid - margin, self.programme.first_byte) if grid >= 0 else 0
        self.file.seek(first)
        data = np.frombuffer(bytearray(self.file.read(max(0, grid + length + margin - first))), np.uint8)
        self.route_packets(data, first)
        self.block_start = max(0, grid)
        self.block = data[self.block_start - first : grid + length - first].tobytes()

    def route_packets(self, data: transport.Bytes, position: int) -> None:
        starts = transport.find_packets(data, self.programme.stride)
        pids = transport.read_pids(data, starts)
        shown = np.full_like(pids, transport.NULL_PID)
        first = bisect_right(self.starts, position) - 1
        for number in range(first, bisect_right(self.starts, position + len(data))):
            is_later = position + starts >= self.starts[number]
            shown[is_later] = transport.NULL_PID
            for pid, shown_pid in self.routes[number].items():
                shown[is_later & (pids == pid)] = shown_pid
        transport.write_pids(data, starts, shown)


def list_routes(programme: Programme) -> list[dict[int, int]]:
    """Return the PID in the view of each PID in the file: at its beginning, and from each span on."""
    current = [Span(0, track, entry) for track, entry in enumerate(programme.table.entries)]
    routes = [{one.entry.pid: programme.get_pid(one) for one in current}]
    for span in programme.spans:
        current = [one for one in current if one.track != span.track and one.entry.pid != span.entry.pid]
        current.append(span)
        routes.append({one.entry.pid: programme.get_pid(one) for one in current})
    return routes


def pack_header(programme: Programme) -> bytes:
    entries = tuple(programme.shown.values())
    table_pid = next(pid for pid in count(FIRST_FREE_PID + 1) if pid not in programme.leaders)
    clock_pid = next(entry.pid for entry in entries if entry.kind == "video")
    packets = transport.pack_tables(programme.table._replace(entries=entries), table_pid, clock_pid)
    before = bytes(4 if programme.stride == transport.PACKET_BYTES + 4 else 0)  # the time code of M2TS
    return b"".join((before + packet).ljust(programme.stride, b"\0") for packet in packets)
