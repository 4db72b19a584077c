"""Find the packets of an MPEG transport stream, and read and write its tables (ISO 13818-1, 2.4.3 and 2.4.4)."""

import zlib
from collections.abc import Iterable, Iterator
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

SYNC = 0x47
PACKET_BYTES = 188
STRIDES = (188, 192, 204)
"""Bytes from one packet to the next: plain, with a time code (M2TS), with error correction."""

SYNC_RUN = 8
PAT_PID = 0
NULL_PID = 0x1FFF
PAT = 0
PMT = 2
CRC_BYTES = 4
REVERSED_BITS = bytes(int(f"{value:08b}"[::-1], 2) for value in range(256))

VIDEO_TYPES = {0x01, 0x02, 0x10, 0x1B, 0x24, 0x33, 0x42, 0xD1, 0xEA}
AUDIO_TYPES = {0x03, 0x04, 0x0F, 0x11, 0x1C, 0x80, 0x81, 0x82, 0x83, 0x84, 0x85, 0x87, 0xA1, 0xA2}
SAME_CODEC = {0x01: 0x02, 0x04: 0x03}
"""MPEG-1 and MPEG-2 share their decoders."""

PRIVATE = 0x06
REGISTRATION = 0x05
LANGUAGE = 0x0A
AUDIO_DESCRIPTORS = {0x6A, 0x7A, 0x7B}
"""Of AC-3, E-AC-3 and DTS in a private stream (EN 300 468, 6.1)."""

CODEC_DESCRIPTORS = AUDIO_DESCRIPTORS | {0x56, 0x59}
"""Also those of teletext and subtitles."""

AUDIO_REGISTRATIONS = {b"AC-3", b"EAC3", b"Opus", b"BSSD", b"DTS1", b"DTS2", b"DTS3"}

Bytes = NDArray[np.uint8]
Places = NDArray[np.intp]


class Entry(NamedTuple):
    """Hold one stream as a programme's table lists it."""

    pid: int
    stream_type: int
    descriptors: bytes

    @property
    def tags(self) -> dict[int, bytes]:
        """Return the content of each descriptor."""
        found = {}
        rest = self.descriptors
        while len(rest) >= 2:
            found[rest[0]] = rest[2 : 2 + rest[1]]
            rest = rest[2 + rest[1] :]
        return found

    @property
    def codec(self) -> object:
        """Return a key that is equal for streams of one codec."""
        if self.stream_type != PRIVATE:
            return SAME_CODEC.get(self.stream_type, self.stream_type)
        return frozenset(self.tags.keys() & CODEC_DESCRIPTORS) or self.tags.get(REGISTRATION, b"")[:4]

    @property
    def kind(self) -> object:
        """Return "video" or "audio". Any other stream can be continued only in its own codec, which is its kind."""
        if self.stream_type in VIDEO_TYPES:
            return "video"
        is_named = self.tags.keys() & AUDIO_DESCRIPTORS or self.codec in AUDIO_REGISTRATIONS
        is_audio = is_named if self.stream_type == PRIVATE else self.stream_type in AUDIO_TYPES
        return "audio" if is_audio else self.codec

    @property
    def language(self) -> bytes:
        return self.tags.get(LANGUAGE, b"")[:3]


class ProgrammeMap(NamedTuple):
    """Hold a programme map table."""

    number: int
    descriptors: bytes
    entries: tuple[Entry, ...]


def find_stride(head: bytes) -> tuple[int, int] | None:
    """Return the place of the first packet and the distance to the next; None if it is no transport stream."""
    for stride in STRIDES:
        rows = min(SYNC_RUN, len(head) // stride)
        if rows >= 3 and (counts := count_syncs(np.frombuffer(head, np.uint8), stride, rows)).max() == rows:
            return int(counts.argmax()), stride
    return None


def count_syncs(data: Bytes, stride: int, rows: int) -> Places:
    """Return for each place in a packet how many of the first `rows` have the sync byte there."""
    return np.asarray((data[: rows * stride].reshape(rows, stride) == SYNC).sum(axis=0))


def find_packets(data: Bytes, stride: int) -> Places:
    """Return where each packet begins whose header is in the data. Lost or added bytes shift those that follow."""
    runs = [np.zeros(0, np.intp)]
    at = 0
    while at + 4 <= len(data):
        is_sync = data[at:-3:stride] == SYNC
        length = len(is_sync) if is_sync.all() else int(is_sync.argmin())
        if length >= min(3, len(is_sync)):
            runs.append(at + stride * np.arange(length))
            at += stride * length
        rows = min(SYNC_RUN, (len(data) - at) // stride)
        if rows < 1:
            break
        counts = count_syncs(data[at:], stride, rows)
        at += (int(counts.argmax()) or stride) if counts.max() >= min(3, rows) else rows * stride
    return np.concatenate(runs)


def read_pids(data: Bytes, starts: Places) -> Places:
    return (data[starts + 1].astype(np.intp) & 0x1F) << 8 | data[starts + 2]


def write_pids(data: Bytes, starts: Places, pids: Places) -> None:
    flags = np.where(pids == NULL_PID, 0, data[starts + 1] & 0xE0)  # or FFmpeg would find a stream in null packets
    data[starts + 1] = flags | pids >> 8
    data[starts + 2] = pids & 0xFF


def compute_crc(data: bytes) -> bytes:
    """Return the CRC of a section. It is zlib's with the bits in the other order, and without the final inversion."""
    crc = zlib.crc32(data.translate(REVERSED_BITS)) ^ 0xFFFFFFFF
    return crc.to_bytes(CRC_BYTES, "little").translate(REVERSED_BITS)


class SectionReader:
    """Put the sections of one PID together."""

    def __init__(self) -> None:
        self.pending = b""

    def feed(self, packet: bytes) -> Iterator[bytes]:
        """Yield the intact sections that a packet completes, without their CRC."""
        has_adaptation = packet[3] & 0x20
        payload = packet[5 + int.from_bytes(packet[4:5]) :] if has_adaptation else packet[4:]
        if not payload:
            return
        if packet[1] & 0x40:  # a section begins, where the first byte points
            yield from self.take(self.pending and self.pending + payload[1 : 1 + payload[0]])
            yield from self.take(payload[1 + payload[0] :])
        elif self.pending:
            yield from self.take(self.pending + payload)

    def take(self, data: bytes) -> Iterator[bytes]:
        while len(data) >= 3 and len(data) >= (size := 3 + (int.from_bytes(data[1:3]) & 0xFFF)):
            section = data[: size - CRC_BYTES]
            is_current = size >= 12 and section[5] & 1
            if is_current and compute_crc(section) == data[size - CRC_BYTES : size]:
                yield section
            data = data[size:]
        self.pending = b"" if data.startswith(b"\xff") else data


def parse_pat(section: bytes) -> dict[int, int]:
    """Return the PID of each programme's table, by the programme's number."""
    pairs = (section[at : at + 4] for at in range(8, len(section) - 3, 4))
    return {int.from_bytes(pair[:2]): int.from_bytes(pair[2:]) & NULL_PID for pair in pairs if any(pair[:2])}


def parse_pmt(section: bytes) -> ProgrammeMap:
    at = 12 + (int.from_bytes(section[10:12]) & 0xFFF)
    descriptors = section[12:at]
    entries = []
    while at + 5 <= len(section):
        end = at + 5 + (int.from_bytes(section[at + 3 : at + 5]) & 0xFFF)
        pid = int.from_bytes(section[at + 1 : at + 3]) & NULL_PID
        entries.append(Entry(pid, section[at], section[at + 5 : end]))
        at = end
    return ProgrammeMap(int.from_bytes(section[3:5]), descriptors, tuple(entries))


def pack_tables(table: ProgrammeMap, table_pid: int, clock_pid: int) -> list[bytes]:
    """Return the packets that announce one programme."""
    streams = b"".join(
        bytes([one.stream_type]) + pack_pid(one.pid) + pack_loop(one.descriptors) for one in table.entries
    )
    pat = pack_section(PAT, 1, table.number.to_bytes(2) + pack_pid(table_pid))
    pmt = pack_section(PMT, table.number, pack_pid(clock_pid) + pack_loop(table.descriptors) + streams)
    return [*pack_packets(PAT_PID, pat), *pack_packets(table_pid, pmt)]


def pack_pid(pid: int) -> bytes:
    return (0xE000 | pid).to_bytes(2)


def pack_loop(descriptors: bytes) -> bytes:
    return (0xF000 | len(descriptors)).to_bytes(2) + descriptors


def pack_section(table_id: int, number: int, body: bytes) -> bytes:
    content = number.to_bytes(2) + b"\xc1\0\0" + body
    section = bytes([table_id]) + (0xB000 | len(content) + CRC_BYTES).to_bytes(2) + content
    return section + compute_crc(section)


def pack_packets(pid: int, section: bytes) -> Iterable[bytes]:
    payload = b"\0" + section
    room = PACKET_BYTES - 4
    for number, at in enumerate(range(0, len(payload), room)):
        header = bytes([SYNC]) + (pid if number else pid | 0x4000).to_bytes(2) + bytes([0x10 | number % 16])
        yield header + payload[at : at + room].ljust(room, b"\xff")
