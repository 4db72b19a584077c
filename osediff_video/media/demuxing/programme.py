"""Follow one programme through a transport stream, whose tables may change at any time.

PyAV knows only the streams that it finds on opening, and no programmes. `programme_view.py` shows it the result.
"""

from collections.abc import Iterator
from dataclasses import dataclass
from functools import cached_property
from itertools import count
from pathlib import Path
from typing import NamedTuple

import numpy as np

from image_core.reporting.activity import doing
from image_core.storage.reading import open_input
from osediff_video.media.demuxing import transport
from osediff_video.media.demuxing.transport import Entry, ProgrammeMap, SectionReader

BLOCK_PACKETS = 8192
HEAD_BLOCKS = 4
SAMPLED_BLOCKS = 12
"""After the head, where the whole file is not read."""

MOST_REMEMBERED = 256
FIRST_FREE_PID = 0x1F00


class Span(NamedTuple):
    """Say from which byte on a stream is the content of a track. It ends where its track or its PID gets another."""

    start: int
    track: int
    entry: Entry


@dataclass(frozen=True)
class Programme:
    """Describe the chosen programme of a file.

    first_byte, stride: as `find_stride` returns them. table: the first one. spans: in the order of the file.
    others: the numbers of the other programmes. is_sampled: only parts of the file were read.
    """

    first_byte: int
    stride: int
    table: ProgrammeMap
    spans: tuple[Span, ...]
    others: tuple[int, ...]
    is_sampled: bool

    @cached_property
    def needs_view(self) -> bool:
        """Return whether FFmpeg would miss or mix something."""
        return bool(self.others) or any(self.is_change(span) for span in self.spans)

    def is_change(self, span: Span) -> bool:
        first = self.table.entries[span.track : span.track + 1]
        return not first or (first[0].pid, first[0].codec) != (span.entry.pid, span.entry.codec)

    @cached_property
    def shown(self) -> dict[tuple[int, object], Entry]:
        """Return the stream that FFmpeg gets for each track and codec. A track's first one stands for the track."""
        entries = [*enumerate(self.table.entries), *((span.track, span.entry) for span in self.spans)]
        used = {entry.pid for _, entry in entries}
        free = (pid for pid in count(FIRST_FREE_PID, -1) if pid not in used)
        streams: dict[tuple[int, object], Entry] = {}
        for track, entry in entries:
            is_taken = any(other.pid == entry.pid for other in streams.values())
            if (track, entry.codec) not in streams:
                streams[track, entry.codec] = entry._replace(pid=next(free)) if is_taken else entry
        return streams

    @cached_property
    def leaders(self) -> dict[int, int]:
        """Return for each PID of `shown` that of its track's first stream."""
        firsts: dict[int, int] = {}
        return {entry.pid: firsts.setdefault(track, entry.pid) for (track, _), entry in self.shown.items()}

    def get_pid(self, span: Span) -> int:
        """Return the PID under which FFmpeg gets a span."""
        return self.shown[span.track, span.entry.codec].pid

    @cached_property
    def switches(self) -> list[int]:
        """Return the bytes at which a track continues in another stream."""
        firsts = {span.track: span for span in reversed(self.spans)}
        return [span.start for span in self.spans if span != firsts[span.track]]

    def find_start(self, pid: int) -> int | None:
        """Return the byte at which a stream of `shown` begins; None for an empty one."""
        return next((span.start for span in self.spans if self.get_pid(span) == pid), None)


class Tracks:
    """Assign the streams of successive tables to tracks."""

    def __init__(self) -> None:
        self.entries: list[Entry] = []  # the latest of each track
        self.listed: set[int] = set()  # the tracks of the latest table
        self.awaited: dict[int, int] = {}  # tracks whose stream has not begun, by its PID
        self.spans: list[Span] = []

    def follow(self, table: ProgrammeMap) -> None:
        free = set(range(len(self.entries)))
        new = []
        for entry in table.entries:
            same = (one for one in sorted(free) if is_same_stream(self.entries[one], entry))
            if (track := next(same, None)) is None:
                new.append(entry)
                continue
            free.remove(track)
            if track not in self.listed:  # its PID may have served another track since
                self.awaited[entry.pid] = track
        before = self.listed
        self.listed = set(range(len(self.entries))) - free
        for entry in new:
            track = self.choose_track(entry, free, before, new)
            free.discard(track)
            self.listed.add(track)
            self.entries[track : track + 1] = [entry]
            self.awaited[entry.pid] = track
        self.awaited = {pid: track for pid, track in self.awaited.items() if self.entries[track].pid == pid}

    def choose_track(self, entry: Entry, free: set[int], before: set[int], new: list[Entry]) -> int:
        """Return the track that a new stream continues, or a new one. before: the tracks of the table before."""

        def rank(track: int) -> tuple[bool, bool, bool, int]:
            former = self.entries[track]
            return former.language != entry.language, track not in before, former.codec != entry.codec, track

        languages = {other.language for other in new if other.kind == entry.kind} - {entry.language, b""}
        fitting = (one for one in free if self.entries[one].kind == entry.kind)
        return min(
            (one for one in fitting if self.entries[one].language not in languages), key=rank, default=len(self.entries)
        )

    def begin(self, pids: transport.Places, places: transport.Places) -> None:
        """Start the spans of the awaited streams. pids, places: of packets that begin a frame."""
        for pid in list(self.awaited):
            if len(found := places[pids == pid]):
                track = self.awaited.pop(pid)
                self.spans.append(Span(int(found[0]), track, self.entries[track]))


def is_same_stream(first: Entry, second: Entry) -> bool:
    return first.pid == second.pid and first.codec == second.codec


class Scanner:
    """Read the tables in the blocks of a file."""

    def __init__(self, stride: int) -> None:
        self.stride = stride
        self.readers = {transport.PAT_PID: SectionReader()}
        self.numbers: dict[int, int] = {}  # of the latest PAT
        self.sections: dict[tuple[int, bytes], bytes] = {}  # the latest of each PID and table
        self.seen_pids: set[int] = set()
        self.first: ProgrammeMap | None = None
        self.number = 0
        self.others: set[int] = set()
        self.tracks = Tracks()

    def scan(self, block: bytes, position: int) -> None:
        data = np.frombuffer(block, np.uint8)
        starts = transport.find_packets(data, self.stride)
        starts = starts[starts < BLOCK_PACKETS * self.stride]  # the rest completes the last packet
        pids = transport.read_pids(data, starts)
        begins_frame = (data[starts + 1] & 0xC0) == 0x40  # and has no error
        if self.first is None:
            self.seen_pids |= set(pids.tolist())
        done = 0
        for index, table in self.read_tables(block, starts, pids):
            if table.number != self.number and not self.may_choose(table):
                self.others.add(table.number)
                continue
            since = slice(done, index)
            self.tracks.begin(pids[since][begins_frame[since]], position + starts[since][begins_frame[since]])
            done = index
            self.first = self.first or table
            self.number = table.number
            self.tracks.follow(table)
        rest = begins_frame & (np.arange(len(starts)) >= done)
        self.tracks.begin(pids[rest], position + starts[rest])

    def may_choose(self, table: ProgrammeMap) -> bool:
        """Return whether a programme is the first with video, or takes the place of one that has ended."""
        videos = {entry.pid for entry in table.entries if entry.kind == "video"}
        if self.first is None:
            return bool(videos & self.seen_pids)
        return bool(videos) and self.number not in self.numbers

    def read_tables(
        self, block: bytes, starts: transport.Places, pids: transport.Places
    ) -> Iterator[tuple[int, ProgrammeMap]]:
        """Yield each programme's table that differs from its last one, after the number of its packet."""
        index = -1
        while True:
            known = list(self.readers)
            later = index + 1 + np.flatnonzero(np.isin(pids[index + 1 :], known))
            for index in later.tolist():
                pid = int(pids[index])
                for section in self.readers[pid].feed(block[starts[index] : starts[index] + transport.PACKET_BYTES]):
                    if table := self.take_section(pid, section):
                        yield index, table
                if len(self.readers) > len(known):
                    break
            else:
                return

    def take_section(self, pid: int, section: bytes) -> ProgrammeMap | None:
        """Note a section, and return it if it is a changed table of a programme."""
        if pid == transport.PAT_PID and section[0] == transport.PAT:
            is_first_part = section[6] == 0
            numbers = transport.parse_pat(section) | ({} if is_first_part else self.numbers)
            if numbers != self.numbers:
                self.sections.clear()
            self.numbers = numbers
            self.readers = {pid: SectionReader() for pid in numbers.values()} | self.readers
        key = pid, section[3:5]
        if section[0] != transport.PMT or (self.first and self.sections.get(key) == section):
            return None
        self.sections[key] = section
        return transport.parse_pmt(section)


PROGRAMMES: dict[tuple[object, ...], Programme | None] = {}
"""What was found in each file. A whole scan replaces a sampled one."""


def find_programme(path: Path, thorough: bool = False) -> Programme | None:
    """Return the programme of a transport stream, None for any other source. Raises OSError or ReadError.

    thorough: read all of a large file, as a job must. Later calls then return that result.
    """
    if not path.is_file():
        return None
    status = path.stat()
    key = path.absolute(), status.st_size, status.st_mtime_ns, status.st_ctime_ns
    known = PROGRAMMES.get(key)
    if key in PROGRAMMES and not (thorough and known and known.is_sampled):
        return known
    if len(PROGRAMMES) >= MOST_REMEMBERED:
        PROGRAMMES.pop(next(iter(PROGRAMMES)), None)
    PROGRAMMES[key] = found = scan_file(path, status.st_size, thorough)
    return found


def scan_file(path: Path, size: int, thorough: bool) -> Programme | None:
    with open_input(path) as file:
        found = transport.find_stride(file.read(transport.SYNC_RUN * max(transport.STRIDES)))
        if found is None:
            return None
        first_byte, stride = found
        positions = range(first_byte, size, BLOCK_PACKETS * stride)
        chosen = positions if thorough else sample_blocks(positions)
        scanner = Scanner(stride)
        with doing("reading the tables of the programme"):
            for number, position in enumerate(chosen):
                if number == HEAD_BLOCKS and scanner.first is None:
                    break
                file.seek(position)
                scanner.scan(file.read((BLOCK_PACKETS + 1) * stride), position)
    if scanner.first is None:
        return None
    spans = tuple(sorted(scanner.tracks.spans))
    others = tuple(sorted(scanner.others - {scanner.first.number}))
    return Programme(first_byte, stride, scanner.first, spans, others, is_sampled=len(chosen) < len(positions))


def sample_blocks(positions: range) -> list[int]:
    rest = positions[HEAD_BLOCKS:]
    step = -(-len(rest) // SAMPLED_BLOCKS) or 1
    return [*positions[:HEAD_BLOCKS], *sorted(rest[::-step])]
