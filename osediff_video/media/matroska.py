"""Find what a Matroska file holds that FFmpeg does not read, and so cannot write (RFC 9559)."""

from collections.abc import Iterator
from pathlib import Path
from typing import BinaryIO

from image_core.storage.reading import open_input
from osediff_video.media.demuxing.track_header import SEGMENT, TRACK, TRACKS, elements

SEEK_HEAD, SEEK, SEEK_POSITION, CLUSTER = 0x114D9B74, 0x4DBB, 0x53AC, 0x1F43B675
INFO, PREVIOUS, NEXT = 0x1549A966, 0x3CB923, 0x3EB923
CHAPTERS, EDITION, ORDERED, ATOM = 0x1043A770, 0x45B9, 0x45DD, 0xB6
LINKED, HIDDEN, ENABLED, DISPLAY, PROCESS = 0x6E67, 0x98, 0x4598, 0x80, 0x6944
TAGS, TAG, TARGETS, LEVEL, EDITION_UID, WHOLE_FILM = 0x1254C367, 0x7373, 0x63C0, 0x68CA, 0x63C9, 50
LANGUAGE, TRACK_ENABLED, OPERATION = 0x22B59D, 0xB9, 0xE2
LARGEST_BYTES, MOST_ELEMENTS = 1 << 24, 64
"""Of one top-level element that is read, and how many of those are looked at."""


def unread_features(path: Path) -> list[tuple[str, str]]:
    """Return the name of each feature that is lost, and what becomes of it. Raises OSError."""
    with open_input(path) as file:
        top = top_level(file)
    editions = list(every(top.get(CHAPTERS, b""), EDITION))
    atoms = [atom for edition in editions for atom in every(edition, ATOM)]
    tracks, tags = list(every(top.get(TRACKS, b""), TRACK)), every(top.get(TAGS, b""), TAG)
    targets = [target for tag in tags for target in every(tag, TARGETS)]
    regional = sorted(
        {name.decode("ascii", "replace") for one in tracks for name in every(one, LANGUAGE) if b"-" in name}
    )
    found = {
        ("ordered edition", "the video plays as it is stored"): any(number(one, ORDERED) for one in editions),
        ("link to other files", "their parts are not played"): has(atoms, LINKED)
        or has([top.get(INFO, b"")], PREVIOUS, NEXT),
        ("choice of editions", "their chapters become one list"): len(editions) > 1,
        ("nesting of chapters", "only the top level is kept"): has(atoms, ATOM),
        ("hiding of chapters", "all are shown"): any(
            number(one, HIDDEN) or not number(one, ENABLED, 1) for one in atoms
        ),
        ("translation of chapter titles", "one title is kept"): any(
            len(list(every(one, DISPLAY))) > 1 for one in atoms
        ),
        ("disc menu", "its commands are not kept"): has(atoms, PROCESS),
        ("level of tags", "those of a series, a season or an edition become the film's"): any(
            number(one, LEVEL, WHOLE_FILM) > WHOLE_FILM or number(one, EDITION_UID) for one in targets
        ),
        ("region or script of a language", f"{', '.join(regional)} keep only the language"): bool(regional),
        ("disabling of tracks", "all can be played"): any(not number(one, TRACK_ENABLED, 1) for one in tracks),
        ("combination of tracks", "they stay separate"): has(tracks, OPERATION),
    }
    return [feature for feature, is_there in found.items() if is_there]


def top_level(file: BinaryIO) -> dict[int, bytes]:
    """Return the content of the segment's small elements: those before the first cluster, and those in its index."""
    _, begin, size = header_at(file, 0)
    kind, start, _ = header_at(file, begin + size)
    found: dict[int, bytes] = {}
    places, seen = [start] if kind == SEGMENT else [], set[int]()
    while places and len(seen) < MOST_ELEMENTS:
        seen.add(place := places.pop())
        kind, begin, size = header_at(file, place)
        if kind in (0, CLUSTER):
            continue
        if kind in (SEEK_HEAD, INFO, TRACKS, CHAPTERS, TAGS) and size <= LARGEST_BYTES:
            file.seek(begin)
            found[kind] = found.get(kind, b"") + (data := file.read(size))
            places += [start + number(entry, SEEK_POSITION) for entry in every(data, SEEK) if kind == SEEK_HEAD]
        places = sorted({*places, begin + size} - seen, reverse=True)
    return found


def header_at(file: BinaryIO, place: int) -> tuple[int, int, int]:
    """Return the ID of an element, where its content begins, and its size; 0 for all where there is none."""
    file.seek(min(place, file.seek(0, 2)))
    head = file.read(16)
    at = 9 - head[0].bit_length() if head else 9
    if at > 4 or at >= len(head) or not head[at]:
        return 0, 0, 0
    length = 9 - head[at].bit_length()
    return (
        int.from_bytes(head[:at]),
        place + at + length,
        int.from_bytes(head[at : at + length]) & (1 << 7 * length) - 1,
    )


def every(data: bytes, kind: int) -> Iterator[bytes]:
    return (element.data for element in elements(data) if element.kind == kind)


def has(parents: list[bytes], *kinds: int) -> bool:
    return any(element.kind in kinds for parent in parents for element in elements(parent))


def number(data: bytes, kind: int, default: int = 0) -> int:
    return next((int.from_bytes(value) for value in every(data, kind)), default)
