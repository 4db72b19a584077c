"""Read the metadata of a video file that FFmpeg does not carry, and name what a container cannot take of it."""

from contextlib import suppress
from pathlib import Path
from typing import Any

from PIL import Image

from image_core.storage.reading import open_input
from osediff_video.metadata.movie import MovieMetadata, read_movie_metadata
from osediff_video.metadata.xmp import find_packet
from osediff_video.types import VideoInfo

MOVIES = "mp4", "mov"
WITH_XMP = "avi", "asf", "flv", "mpeg", "gif"
"""Other containers in which editors store XMP, near the beginning or the end."""

ANIMATIONS = "webp", "avif", "apng", "gif"
SCANNED_BYTES = 1 << 20


def read_file_metadata(path: Path, source_format: str) -> MovieMetadata:
    """Return the boxes of an MP4 or MOV, and only the XMP of other files. Raises OSError."""
    with open_input(path) as file:
        if "mp4" in source_format:
            return read_movie_metadata(file)
        if source_format not in WITH_XMP:
            return MovieMetadata()
        head = file.read(SCANNED_BYTES)
        file.seek(max(len(head), path.stat().st_size - SCANNED_BYTES))
        return MovieMetadata(xmp=find_packet(head + file.read()))


def list_metadata_losses(metadata: MovieMetadata, target: str) -> list[tuple[str, str, str]]:
    """Return the name, the reason and the remedy of each loss in a container of FFmpeg's format `target`."""
    lost = []
    if metadata.unknown:
        lost.append((name_boxes(metadata.unknown), "it is valid only in the original file", ""))
    if target in MOVIES:
        return lost
    names = ["XMP metadata (dates, ratings, keywords)"] if metadata.xmp else []
    if private := metadata.list_private_kinds():
        names.append(name_boxes(private))
    return lost + [(name, f"{target} does not hold it", "write to .mp4 or .mov") for name in names]


def list_animation_losses(info: VideoInfo) -> list[str]:
    """Return a sentence on the metadata of an animated image, which reaches no result."""
    if info.container not in ANIMATIONS:
        return []
    from osediff_video.images.profiles import is_srgb, space_of
    from osediff_video.metadata.gif import find_profile

    found: dict[Any, Any] = {}
    # the reader reports damage
    unreadable = OSError, ValueError, SyntaxError, Image.DecompressionBombError
    with suppress(*unreadable), open_input(info.path) as file, Image.open(file) as opened:
        found = opened.info
    icc = found.get("icc_profile") if info.container != "apng" else None  # FFmpeg reports that of a PNG
    if info.container == "gif":
        with open_input(info.path) as file:
            icc = find_profile(file.read(SCANNED_BYTES))
    is_there = {
        "date, place and camera data (EXIF)": found.get("exif"),
        "captions, ratings and keywords (XMP)": found.get("xmp"),
        "the colour profile": icc and space_of(icc) and not is_srgb(icc),
    }
    names = [name for name, value in is_there.items() if value]
    return [f"the animation's metadata is left out: {'; '.join(names)}"] if names else []


def name_boxes(kinds: list[bytes]) -> str:
    names = dict.fromkeys(kind.decode("latin-1").strip() for kind in kinds)
    return f"camera's or editor's own data ({', '.join(filter(str.isprintable, names))})"
