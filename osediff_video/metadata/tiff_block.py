"""Read and patch the directories (IFDs) of a TIFF structure, such as an EXIF block, without moving any value.

Maker notes hold offsets that only their manufacturer documents, so they survive only where they are.
"""

import struct
from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from typing import Literal, NamedTuple, cast

from image_core.storage.reading import FileBytes

BYTE, SHORT, LONG, RATIONAL, UNDEFINED, IFD, IFD8 = 1, 3, 4, 5, 7, 13, 18
FORMATS = {
    1: "B", 2: "B", 3: "H", 4: "I", 5: "2I", 6: "b", 7: "B", 8: "h", 9: "i", 10: "2i", 11: "f", 12: "d", 13: "I",
    16: "Q", 17: "q", 18: "Q", 129: "B",
}  # fmt: skip
"""The `struct` format of one value, by field type (TIFF 6.0, BigTIFF, and UTF-8 of Exif 3.0)."""

MAKER_NOTE = 0x927C
SIGNATURES = b"II*\0", b"MM\0*", b"II+\0", b"MM\0+"
EMPTY = b"II*\0\x08\0\0\0" + bytes(6)

Name = Literal["main", "exif", "gps", "interop", "thumbnail"]
POINTERS: dict[Name, tuple[Name, int]] = {
    "exif": ("main", 0x8769),
    "gps": ("main", 0x8825),
    "interop": ("exif", 0xA005),
}
"""The parent of each subdirectory, and the tag there that points to it."""


class Field(NamedTuple):
    """Hold a tag to write. offset: where the value already lies; otherwise it is written with the directory."""

    tag: int
    kind: int
    value: bytes
    offset: int | None = None


class Entry(NamedTuple):
    """Locate a tag. position: of its directory entry. start, end: of its value."""

    tag: int
    kind: int
    position: int
    start: int
    end: int


@dataclass
class Directory:
    """Hold the entries of a directory. link: the position of its offset to the next one."""

    start: int
    link: int
    entries: list[Entry] = field(default_factory=list)


class TiffBlock:
    """Hold a TIFF structure. BigTIFF can only be read.

    main: the offset of the directory to read as the main one; 0 is the first.
    is_damaged: an offset loops or points outside; such entries and directories are not listed.
    Raises ValueError if there is no main directory.
    """

    def __init__(self, data: bytearray, main: int = 0) -> None:
        if data[:4] not in SIGNATURES:
            raise ValueError("no TIFF header")
        self.data = data
        self.order: Literal["<", ">"] = "<" if data[:2] == b"II" else ">"
        self.offset_bytes = 8 if b"+" in data[:4] else 4
        self.main = main
        self.is_damaged = False
        self.directories: dict[Name, Directory] = {}
        self._read_directories()
        if "main" not in self.directories:
            raise ValueError("the TIFF is cut off or damaged")

    @classmethod
    def view(cls, data: bytes | bytearray | FileBytes, main: int = 0) -> TiffBlock:
        """Return a block that can only be read, without copying a whole file."""
        return cls(cast(bytearray, data), main)

    def _read_integer(self, position: int, size: int) -> int:
        return int.from_bytes(self.data[position : position + size], "little" if self.order == "<" else "big")

    def _read_directories(self) -> None:
        self.directories = {}
        self._read_directory("main", self.main or self._read_integer(self.offset_bytes, self.offset_bytes))
        for name, (parent, tag) in POINTERS.items():
            if pointer := self.find(parent, tag):  # of whatever type
                self._read_directory(name, self._read_integer(pointer.start, min(8, pointer.end - pointer.start)))
        if main := self.directories.get("main"):
            self._read_directory("thumbnail", self._read_integer(main.link, self.offset_bytes))

    def _read_directory(self, name: Name, start: int) -> None:
        if not start:
            return
        positions = self._locate_entries(start)
        link = positions.stop
        overlaps = any(start < other.link and other.start < link for other in self.directories.values())
        if start < 8 or link > len(self.data) or overlaps:
            self.is_damaged = True
            return
        entries = (self._read_entry(position) for position in positions)
        self.directories[name] = Directory(start, link, [entry for entry in entries if entry])

    def _locate_entries(self, directory: int) -> range:
        count_bytes = 2 if self.offset_bytes == 4 else 8
        entry_bytes = 4 + 2 * self.offset_bytes
        first = directory + count_bytes
        return range(first, first + entry_bytes * self._read_integer(directory, count_bytes), entry_bytes)

    def _read_entry(self, position: int) -> Entry | None:
        tag, kind = struct.unpack(f"{self.order}HH", self.data[position : position + 4])
        if kind not in FORMATS:  # readers skip unknown types, and cameras pad with them
            return None
        size = self._read_integer(position + 4, self.offset_bytes) * struct.calcsize("=" + FORMATS[kind])
        start = position + 4 + self.offset_bytes
        if size > self.offset_bytes:
            start = self._read_integer(start, self.offset_bytes)
        if tag == MAKER_NOTE and start < len(self.data):  # cameras count a preview behind the block into it
            size = min(size, len(self.data) - start)
        if start + size > len(self.data):
            self.is_damaged = True
            return None
        return Entry(tag, kind, position, start, start + size)

    def list_directories(self) -> list[int]:
        """Return the offsets in the chain of directories, up to where it loops or leaves the data."""
        seen: dict[int, None] = {}
        start = self.directories["main"].start
        while start >= 8 and start not in seen and (link := self._locate_entries(start).stop) <= len(self.data):
            seen[start] = None
            start = self._read_integer(link, self.offset_bytes)
        return list(seen)

    def list_entries(self, name: Name) -> list[Entry]:
        return self.directories[name].entries if name in self.directories else []

    def find(self, name: Name, tag: int) -> Entry | None:
        return next((entry for entry in self.list_entries(name) if entry.tag == tag), None)

    def get_bytes(self, name: Name, tag: int) -> bytes:
        entry = self.find(name, tag)
        return bytes(self.data[entry.start : entry.end]) if entry else b""

    def get_integers(self, name: Name, tag: int) -> tuple[int, ...]:
        """Return the unsigned values of a tag, two for each rational; nothing if it is missing or of another type."""
        entry = self.find(name, tag)
        code = FORMATS[entry.kind][-1] if entry else ""
        if entry is None or not code.isupper():
            return ()
        count = (entry.end - entry.start) // struct.calcsize("=" + code)
        return struct.unpack(f"{self.order}{count}{code}", self.data[entry.start : entry.end])

    def get_integer(self, name: Name, tag: int, default: int = 0) -> int:
        return next(iter(self.get_integers(name, tag)), default)

    def list_fields(self, name: Name) -> Iterator[Field]:
        for entry in self.list_entries(name):
            yield Field(entry.tag, entry.kind, bytes(self.data[entry.start : entry.end]))

    def pack(self, tag: int, kind: int, *values: int) -> Field:
        """Return a field of integers in this block's byte order."""
        return Field(tag, kind, struct.pack(f"{self.order}{len(values)}{FORMATS[kind][-1]}", *values))

    def is_unused(self, start: int, end: int, owner: Entry | None = None) -> bool:
        """Return whether a range of the block belongs to no directory, and to no entry besides `owner`."""
        used = [*self._list_used(owner), (len(self.data), end)]
        return not any(start < stop and begin < end for begin, stop in used)

    def _list_used(self, ignored: Entry | None = None) -> list[tuple[int, int]]:
        used = [(0, 8)]
        for directory in self.directories.values():
            used.append((directory.start, directory.link + 4))
            used += [(entry.start, entry.end) for entry in directory.entries if entry != ignored]
        return used

    def erase_unused(self) -> None:
        """Overwrite all bytes besides the header, the directories and their values, and cut them off at the end."""
        position = 0
        for start, end in sorted(self._list_used()):
            self.data[position:start] = bytes(max(0, start - position))
            position = max(position, end)
        del self.data[position:]

    def append(self, value: bytes | bytearray) -> int:
        """Add bytes at the end, on a word boundary, and return their offset."""
        self.data += bytes(len(self.data) % 2)
        self.data += value
        return len(self.data) - len(value)

    def update(self, name: Name, new: Field) -> None:
        """Change the value of a tag, if the directory has it."""
        entry = self.find(name, new.tag)
        if entry is None:
            return
        if entry.end - entry.start == len(new.value) > 4 and self.is_unused(entry.start, entry.end, entry):
            self.data[entry.start : entry.end] = new.value
            new = new._replace(offset=entry.start)
        packed = self._pack_entry(new)
        self.data[entry.position : entry.position + len(packed)] = packed
        entries = self.list_entries(name)
        entries[entries.index(entry)] = self._read_entry(entry.position) or entry

    def _pack_entry(self, new: Field) -> bytes:
        head = struct.pack(f"{self.order}HHI", new.tag, new.kind, len(new.value) // struct.calcsize(FORMATS[new.kind]))
        if len(new.value) <= 4:
            return head + new.value.ljust(4, b"\0")
        return head + struct.pack(f"{self.order}I", new.offset or self.append(new.value))

    def append_directory(self, fields: Iterable[Field], link: int = 0) -> int:
        """Add a directory at the end, and return its offset. link: the offset of the next one."""
        entries = [self._pack_entry(one) for one in sorted(fields, key=lambda one: one.tag)]
        count = struct.pack(f"{self.order}H", len(entries))
        return self.append(count + b"".join(entries) + struct.pack(f"{self.order}I", link))

    def replace_main(self, fields: Iterable[Field], keep_thumbnail: bool = True) -> None:
        """Give the block a new main directory; the others stay where they are."""
        thumbnail = self.directories.get("thumbnail")
        start = self.append_directory(fields, thumbnail.start if thumbnail and keep_thumbnail else 0)
        struct.pack_into(f"{self.order}I", self.data, 4, start)
        self._read_directories()

    def keep_entries(self, name: Name, entries: Iterable[Entry]) -> None:
        """Shorten a directory to these entries of it."""
        directory = self.directories[name]
        kept = [self.data[entry.position : entry.position + 12] for entry in entries]
        link = self.data[directory.link : directory.link + 4]
        packed = struct.pack(f"{self.order}H", len(kept)) + b"".join(kept) + link
        self.data[directory.start : directory.start + len(packed)] = packed
        self._read_directories()

    def drop_thumbnail(self) -> None:
        link = self.directories["main"].link
        self.data[link : link + 4] = bytes(4)
        self.directories.pop("thumbnail", None)

    def drop_damage(self) -> None:
        """Remove the entries and links that lead nowhere, so that no reader follows them."""
        broken = {pointer for name, pointer in POINTERS.items() if name not in self.directories}
        if "thumbnail" not in self.directories:
            self.drop_thumbnail()
        for name, directory in list(self.directories.items()):
            if name in self.directories:
                self.keep_entries(name, [entry for entry in directory.entries if (name, entry.tag) not in broken])
