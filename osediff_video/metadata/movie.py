"""Read the metadata boxes of an MP4 or MOV file, most of which FFmpeg drops or moves, and add them to another."""

from dataclasses import dataclass, field
from typing import BinaryIO

from osediff_video.metadata.boxes import Box, find_box, locate_boxes, pack_boxes, parse_boxes, parse_meta

XMP_UUID = bytes.fromhex("be7acfcb97a942e89c71999491e3afac")
STALE_UUIDS = bytes.fromhex("d8fec3d61b0e483c92975828877ec481"), b"PROF"
"""Content Credentials, and Sony's description of the encoding."""

STRUCTURE = {
    b"ftyp", b"moov", b"mdat", b"free", b"skip", b"wide", b"junk", b"moof", b"mfra", b"sidx", b"ssix", b"styp",
    b"pdin", b"prft", b"emsg", b"pnot", b"PICT", b"beam",
}  # fmt: skip
REWRITTEN = {b"free", b"skip", b"meta", b"chpl", b"hnti", b"hinf", b"XMP_", b"covr", b"\xa9cmt", b"\xa9too"}
"""User data and items that describe the source's encoding, or that reach the result in another way."""

STALE_KEYS = b"comment", b"encoder", b"auxiliary.tracks.", b"editable.tracks."
"""The comment is rewritten, and the others describe the source's bytes."""

READ_BY_FFMPEG = {
    *(b"\xa9" + name.encode() for name in (
        "ART", "PRD", "alb", "aut", "chp", "com", "cpy", "day", "dir", "dis", "ed1", "enc", "fmt", "gen", "grp", "hst",
        "inf", "lyr", "mak", "mod", "nam", "ope", "prd", "prf", "req", "src", "st3", "swr", "trk", "url", "wrn", "wrt",
        "xyz",
    )),
    b"----", b"@PRM", b"@PRQ", b"FIRM", b"aART", b"akID", b"apID", b"catg", b"cpil", b"cprt", b"desc", b"disk", b"egid",
    b"gnre", b"hdvd", b"keyw", b"ldes", b"loci", b"manu", b"modl", b"pcst", b"pgap", b"purd", b"rtng", b"soaa", b"soal",
    b"soar", b"soco", b"sonm", b"sosn", b"stik", b"trkn", b"tven", b"tves", b"tvnn", b"tvsh", b"tvsn",
}  # fmt: skip
"""User data and items that become tags, and so reach other containers too."""

LOCATION = b"\xa9xyz"
UTF8_DATA = (1).to_bytes(4) + bytes(4)
ENGLISH = b"\x15\xc7"
LARGEST_BYTES = 1 << 28
SAMPLE_PATH = b"mdia", b"minf", b"stbl", b"stsd"
LIST_HEADER_BYTES = 8
VISUAL_ENTRY_BYTES = 78


@dataclass
class MovieMetadata:
    """Hold metadata boxes by their places.

    user_data: of moov/udta. items: of iTunes' list in moov/udta/meta. keys: the items of moov/meta, by name.
    of_track, of_movie, of_file: further children of the video track, of moov, and of the file itself.
    of_samples: further children of the video's sample entry.
    unknown: the kinds of top-level boxes that are not copied, since they may hold offsets.
    """

    user_data: list[Box] = field(default_factory=list)
    items: list[Box] = field(default_factory=list)
    keys: dict[bytes, bytes] = field(default_factory=dict)
    of_track: list[Box] = field(default_factory=list)
    of_movie: list[Box] = field(default_factory=list)
    of_file: list[Box] = field(default_factory=list)
    of_samples: list[Box] = field(default_factory=list)
    xmp: bytes | None = None
    unknown: list[bytes] = field(default_factory=list)

    def list_private_kinds(self) -> list[bytes]:
        """Return the kinds of the boxes that only MP4 and MOV can hold."""
        boxes = *self.user_data, *self.items, *self.of_movie, *self.of_file
        return [box.kind for box in boxes if box.kind not in READ_BY_FFMPEG and box.content.strip(b"\0")]

    def add_key(self, name: str, text: str) -> None:
        """Add a text item to moov/meta, unless it has one of this name."""
        data = UTF8_DATA + text.encode(errors="surrogateescape")  # a source's tag keeps its bytes
        self.keys.setdefault(name.encode(errors="surrogateescape"), pack_boxes([Box(b"data", data)]))

    def add_location(self, coordinates: str) -> None:
        """Add the box in which Android looks for a location, unless there is one. coordinates: by ISO 6709."""
        if not find_box(self.user_data, LOCATION):
            self.user_data.append(Box(LOCATION, len(coordinates).to_bytes(2) + ENGLISH + coordinates.encode()))

    def count_bytes(self) -> int:
        """Return the size of all that `merge_into` and the file's own boxes add, without a few headers."""
        boxes = *self.user_data, *self.items, *self.of_track, *self.of_movie, *self.of_file, *pack_keys(self.keys)
        return len(pack_boxes([*boxes, *self.of_samples]))

    def merge_into(self, movie: list[Box]) -> list[Box]:
        """Return the children of a moov that FFmpeg wrote, with this metadata; its first track is the video."""
        result = [box for box in movie if box.kind != b"udta"]
        video = next(index for index, box in enumerate(result) if box.kind == b"trak")
        track = extend_sample_entry(result[video].content, SAMPLE_PATH, pack_boxes(self.of_samples))
        result[video] = Box(b"trak", track + pack_boxes(self.of_track))
        written = parse_boxes(find_box(movie, b"udta"))
        replaced = {b"meta", b"loci", b"XMP_", *(box.kind for box in self.user_data)}
        user_data = [*self.user_data, *(box for box in written if box.kind not in replaced)]
        own = {box.kind for box in self.items} | {b"\xa9too"}
        items = [*self.items, *(box for box in list_items(find_box(written, b"meta")) if box.kind not in own)]
        if items:
            children = pack_handler(b"mdir", b"appl"), Box(b"ilst", pack_boxes(items))
            user_data.append(Box(b"meta", bytes(4) + pack_boxes(children)))
        # FFmpeg reads every item after a list of keys as one of them
        return [*result, Box(b"udta", pack_boxes(user_data)), *self.of_movie, *pack_keys(self.keys)]


def read_movie_metadata(file: BinaryIO) -> MovieMetadata:
    """Return the metadata of an MP4 or MOV file, as far as its boxes are whole. Raises OSError."""
    found = MovieMetadata()
    for place in locate_boxes(file):
        if place.kind in (b"moov", b"uuid", b"meta") and place.end - place.start < LARGEST_BYTES:
            add_top_level(found, place.read(file))
        elif place.kind not in STRUCTURE and place.kind.isalnum():
            found.unknown.append(place.kind)
    return found


def add_top_level(found: MovieMetadata, box: Box) -> None:
    if box.kind == b"moov":
        add_movie(found, parse_boxes(box.content))
    elif box.kind == b"meta":
        children = [child for child in parse_meta(box.content) if child.kind in (b"hdlr", b"xml ")]
        if find_box(children, b"xml "):  # Sony's, with the local time and the location
            found.of_file.append(Box(b"meta", bytes(4) + pack_boxes(children)))
    elif box.content.startswith(XMP_UUID):
        found.xmp = box.content.removeprefix(XMP_UUID)
    elif not box.content.startswith(STALE_UUIDS):
        found.of_file.append(box)


def add_movie(found: MovieMetadata, movie: list[Box]) -> None:
    user_data = [child for box in movie if box.kind == b"udta" for child in parse_boxes(box.content)]
    found.user_data += [box for box in user_data if box.kind not in REWRITTEN]
    found.xmp = found.xmp or find_box(user_data, b"XMP_") or None
    found.of_movie += [box for box in movie if box.kind == b"uuid"]
    for meta in (box.content for box in (*movie, *user_data) if box.kind == b"meta"):
        keys = read_keys(meta)
        found.keys |= {name: item for name, item in keys.items() if not name.startswith(STALE_KEYS)}
        items = [] if find_box(parse_meta(meta), b"keys") else list_items(meta)
        found.items += [box for box in items if box.kind not in REWRITTEN and b"iTunSMPB" not in box.content]
    tracks = (parse_boxes(box.content) for box in movie if box.kind == b"trak")
    video = next(filter(is_video_track, tracks), [])
    found.of_track += [box for box in video if box.kind == b"meta"]  # an iPhone's lens


def is_video_track(track: list[Box]) -> bool:
    return find_box(parse_boxes(find_box(track, b"mdia")), b"hdlr")[8:12] == b"vide"


def list_sample_boxes(track: list[Box]) -> list[Box]:
    """Return the children of a video track's first sample entry."""
    for kind in SAMPLE_PATH[:-1]:
        track = parse_boxes(find_box(track, kind))
    entries = parse_boxes(find_box(track, SAMPLE_PATH[-1])[LIST_HEADER_BYTES:])
    return parse_boxes(entries[0].content[VISUAL_ENTRY_BYTES:]) if entries else []


def extend_sample_entry(content: bytes, path: tuple[bytes, ...], added: bytes) -> bytes:
    """Return the content of a box with more children in the sample entry at the end of a path."""
    if not added:
        return content
    if not path:
        kind, entry = parse_boxes(content[LIST_HEADER_BYTES:])[0]
        # parsing drops the terminator that QuickTime may have there
        extended = entry[:VISUAL_ENTRY_BYTES] + pack_boxes(parse_boxes(entry[VISUAL_ENTRY_BYTES:])) + added
        return content[:LIST_HEADER_BYTES] + pack_boxes([Box(kind, extended)])
    return pack_boxes(
        Box(kind, extend_sample_entry(inner, path[1:], added) if kind == path[0] else inner)
        for kind, inner in parse_boxes(content)
    )


def list_items(meta: bytes) -> list[Box]:
    return parse_boxes(find_box(parse_meta(meta), b"ilst"))


def read_keys(meta: bytes) -> dict[bytes, bytes]:
    """Return the items of a `meta` box with a list of keys, by name. Their kinds are numbers in that list."""
    keys = parse_boxes(find_box(parse_meta(meta), b"keys")[8:])
    names = {number.to_bytes(4): key.content for number, key in enumerate(keys, 1)}
    return {names[item.kind]: item.content for item in list_items(meta) if item.kind in names}


def pack_keys(keys: dict[bytes, bytes]) -> list[Box]:
    """Return the `meta` box of named items as phones write it, if there are any."""
    if not keys:
        return []
    names = Box(b"keys", len(keys).to_bytes(8) + pack_boxes(Box(b"mdta", name) for name in keys))
    items = Box(b"ilst", pack_boxes(Box(number.to_bytes(4), item) for number, item in enumerate(keys.values(), 1)))
    return [Box(b"meta", pack_boxes([pack_handler(b"mdta"), names, items]))]


def pack_handler(kind: bytes, vendor: bytes = bytes(4)) -> Box:
    return Box(b"hdlr", bytes(8) + kind + vendor + bytes(9))
