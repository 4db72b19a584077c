"""Read and write how a 360° video is projected, by Google's Spherical Video V2. PyAV gives no access to it."""

import re
import struct
from pathlib import Path
from typing import BinaryIO

from image_core.storage.reading import open_input
from osediff_video.media.demuxing.track_header import TRACK, TRACKS, VIDEO, Element, child, join_elements
from osediff_video.media.matroska import every, number, top_level
from osediff_video.metadata.boxes import Box, find_box, locate_boxes, pack_boxes, parse_boxes
from osediff_video.metadata.movie import LARGEST_BYTES, is_video_track, list_sample_boxes
from osediff_video.types.geometry import Projection

PROJECTION = 0x7670
PROJECTION_TYPE = 0x7671
PROJECTION_PRIVATE = 0x7672
POSE = (0x7673, 0x7674, 0x7675)
STEREO_MODE = 0x53B8
"""Elements of Matroska (RFC 9559, 5.1.4.1.28)."""

KINDS = {1: b"equi", 2: b"cbmp", 3: b"mshp"}
"""The box of each of Matroska's types."""

MATROSKA_STEREO = {1: "left_right", 3: "top_bottom"}
MOVIE_STEREO = {1: "top_bottom", 2: "left_right"}
WHOLE_SPHERE = bytes(20)
DEGREE = 1 << 16
VERSION_1 = bytes.fromhex("ffcc8263f8554a938814587a02521fdd")
"""Begins the XML of Spherical Video V1, which is always equirectangular."""


def read_projection(path: Path, container_format: str) -> Projection | None:
    """Return the projection of an MP4, MOV, Matroska or WebM file, if it has one. Raises OSError."""
    is_matroska = "matroska" in container_format
    if not (path.is_file() and (is_matroska or "mp4" in container_format)):
        return None
    with open_input(path) as file:
        return read_from_matroska(file) if is_matroska else read_from_movie(file)


def read_from_matroska(file: BinaryIO) -> Projection | None:
    videos = (child(track, VIDEO) for track in every(top_level(file).get(TRACKS, b""), TRACK))
    video = next(filter(None, videos), b"")
    fields = child(video, PROJECTION)
    kind = KINDS.get(number(fields, PROJECTION_TYPE))
    if kind is None:
        return None
    angles = (child(fields, element) for element in POSE)
    pose = tuple(
        struct.unpack(">d" if len(angle) == 8 else ">f", angle)[0] if len(angle) in (4, 8) else 0 for angle in angles
    )
    details = child(fields, PROJECTION_PRIVATE) or WHOLE_SPHERE
    return Projection(kind, details, pose, MATROSKA_STEREO.get(number(video, STEREO_MODE), ""))


def read_from_movie(file: BinaryIO) -> Projection | None:
    movies = (
        place for place in locate_boxes(file) if place.kind == b"moov" and place.end - place.start < LARGEST_BYTES
    )
    movie = parse_boxes(next((place.read(file).content for place in movies), b""))
    track = next(filter(is_video_track, (parse_boxes(box.content) for box in movie if box.kind == b"trak")), [])
    boxes = list_sample_boxes(track)
    parts = parse_boxes(find_box(parse_boxes(find_box(boxes, b"sv3d")), b"proj"))
    if mapping := next((box for box in parts if box.kind in KINDS.values()), None):
        pose = struct.unpack(">3i", find_box(parts, b"prhd")[4:16].ljust(12, b"\0"))
        stereo = MOVIE_STEREO.get(int.from_bytes(find_box(boxes, b"st3d")[4:5]), "")
        return Projection(mapping.kind, mapping.content, tuple(angle / DEGREE for angle in pose), stereo)
    xml = next((box.content for box in track if box.kind == b"uuid" and box.content.startswith(VERSION_1)), None)
    if xml is None:
        return None
    mode = re.search(rb"StereoMode>(left-right|top-bottom)<", xml)
    return Projection(b"equi", WHOLE_SPHERE, (0, 0, 0), mode[1].decode().replace("-", "_") if mode else "")


def resize_projection(projection: Projection, factor: float) -> Projection:
    """Return the projection of an upscaled video. Only the padding of a cube map is in pixels."""
    if projection.kind != b"cbmp":
        return projection
    padding = round(int.from_bytes(projection.details[8:12]) * factor)
    return projection._replace(details=projection.details[:8] + min(padding, 0xFFFFFFFF).to_bytes(4))


def pack_for_matroska(projection: Projection) -> Element:
    kind = next(value for value, name in KINDS.items() if name == projection.kind)
    pose = (Element(element, struct.pack(">d", angle)) for element, angle in zip(POSE, projection.pose, strict=True))
    fields = [Element(PROJECTION_TYPE, bytes([kind])), Element(PROJECTION_PRIVATE, projection.details), *pose]
    return Element(PROJECTION, join_elements(fields))


def pack_for_movie(projection: Projection) -> list[Box]:
    """Return the boxes for the video's sample entry."""
    angles = (round(angle * DEGREE) if abs(angle) <= 180 else 0 for angle in projection.pose)
    parts = [Box(b"prhd", bytes(4) + struct.pack(">3i", *angles)), Box(projection.kind, projection.details)]
    spherical = Box(b"sv3d", pack_boxes([Box(b"svhd", bytes(5)), Box(b"proj", pack_boxes(parts))]))
    stereo = [Box(b"st3d", mode.to_bytes(5)) for mode, name in MOVIE_STEREO.items() if name == projection.stereo]
    return [*stereo, spherical]
