"""Write metadata into an MP4 or MOV result where phones and photo libraries read it, which FFmpeg cannot.

The index precedes the frames, so FFmpeg reserves room in it with a placeholder tag, which is then overwritten.
"""

import re
from collections.abc import Mapping
from pathlib import Path

from av.container import OutputContainer

from osediff_video.media.file_tags import missing_tags
from osediff_video.metadata.boxes import Box, find_box, locate_boxes, pack_boxes, parse_boxes
from osediff_video.metadata.movie import XMP_UUID, MovieMetadata

PLACEHOLDERS = {"mp4": "encoding_tool", "mov": "xmp"}
"""Tags of any length that FFmpeg writes into boxes which `MovieMetadata.merge_into` replaces."""

HEADER_BYTES = 128
SUBTITLE_HANDLERS = (b"sbtl", b"text", b"subp", b"subt", b"clcp")
FLAGS_AT = 11
APPLE_LOCATION = "com.apple.quicktime.location.ISO6709"
ISO_6709 = re.compile(r"([-+][\d.]{1,20}[-+][\d.]{1,20})([-+][\d.]{1,20})?")


def reserve_boxes(output: OutputContainer, metadata: MovieMetadata) -> bool:
    """Complete `metadata` from the output's tags, and reserve room for it. Return whether it has anything to write."""
    container_format = output.format.name
    add_tags(metadata, output.metadata, container_format)
    if metadata.xmp and container_format == "mov":
        metadata.user_data.append(Box(b"XMP_", metadata.xmp))
    elif metadata.xmp:
        metadata.of_file.append(Box(b"uuid", XMP_UUID + metadata.xmp))
    if size := metadata.count_bytes():
        output.metadata[PLACEHOLDERS[container_format]] = " " * (size + HEADER_BYTES)
    return size > 0


def add_tags(metadata: MovieMetadata, tags: Mapping[str, str], container_format: str) -> None:
    """Add the location for both Android and iOS, and as named items the tags that FFmpeg has no box for."""
    lowered = {key.lower(): value for key, value in tags.items()}
    if place := ISO_6709.match(lowered.get(APPLE_LOCATION.lower()) or lowered.get("location", "")):
        metadata.add_location(f"{place[1]}/")  # Android reads none with an altitude
        metadata.add_key(APPLE_LOCATION, f"{place[0]}/")
    for key in missing_tags(dict(tags), container_format):
        name = key.lower() if key.startswith("COM.") else key  # Matroska writes capitals
        is_translation = re.fullmatch(r".+-[a-z]{3}", key) and lowered.get(key[:-4].lower()) == tags[key]
        if tags[key] and not is_translation and name.lower() not in ("timecode", APPLE_LOCATION.lower()):
            metadata.add_key(name, tags[key])


def write_boxes(path: Path, metadata: MovieMetadata) -> None:
    """Fill the room that `reserve_boxes` made in a finished file. No frame moves. Raises OSError or ValueError."""
    with path.open("r+b") as file:
        place = next(place for place in locate_boxes(file) if place.kind == b"moov")
        movie = metadata.merge_into(parse_boxes(place.read(file).content))
        packed = pack_boxes([Box(b"moov", pack_boxes(movie)), *metadata.of_file])
        spare = place.end - place.start - len(packed) - 8
        if spare < 0:
            raise ValueError("FFmpeg has left no room for the metadata")
        file.seek(place.start)
        file.write(packed + pack_boxes([Box(b"free", bytes(spare))]))


def disable_subtitles(path: Path) -> None:
    """Turn off the subtitle tracks of a finished file: FFmpeg turns on one of each kind. Raises OSError."""
    with path.open("r+b") as file:
        place = next(place for place in locate_boxes(file) if place.kind == b"moov")
        movie = parse_boxes(place.read(file).content)
        file.seek(place.content_start)
        file.write(pack_boxes(Box(kind, turn_off(content) if kind == b"trak" else content) for kind, content in movie))


def turn_off(track: bytes) -> bytes:
    """Return the content of a track, without its flag "enabled" if it holds subtitles. tkhd is its first box."""
    if find_box(parse_boxes(find_box(parse_boxes(track), b"mdia")), b"hdlr")[8:12] not in SUBTITLE_HANDLERS:
        return track
    return track[:FLAGS_AT] + bytes([track[FLAGS_AT] & ~1]) + track[FLAGS_AT + 1 :]
