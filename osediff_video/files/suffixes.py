"""Define what names of files say: images, videos, numbered frames, a pipe. Imports only the standard library.

Numbered frames are named as FFmpeg names them, such as out/%06d.png.
"""

import re
from collections.abc import Iterable
from pathlib import Path

PIPE = Path("-")
"""Standard input as a source, standard output as a target."""

CINEMA_IMAGES = (".dpx", ".exr")
"""Film scans and plates, whose results have their format by default."""

WRITABLE_IMAGES = (".png", ".jpg", ".jpeg", ".webp", ".tif", ".tiff", ".bmp", ".avif", *CINEMA_IMAGES)
"""Images that `osediff-video image` writes."""

IMAGES = (*WRITABLE_IMAGES, ".jfif", ".jpe", ".tga", ".ppm", ".pgm", ".pbm", ".pnm", ".jp2")
"""What counts as an image when a folder is searched; more kinds are read when a file is named."""

HEIC_IMAGES = (".heic", ".heif", ".hif")
"""Photos of phones, which are read where the extra heic is installed."""

RAW_IMAGES = (
    ".cr2", ".cr3", ".crw", ".nef", ".nrw", ".arw", ".srf", ".sr2", ".dng", ".orf", ".rw2", ".raf", ".pef", ".srw",
    ".3fr", ".iiq", ".rwl", ".x3f",
)  # fmt: skip
"""What cameras store before it is developed."""

UNREADABLE_IMAGES = (*HEIC_IMAGES, ".hdr", ".psd", ".jxl", ".svg", ".xcf", *RAW_IMAGES)
"""Images that are not read: they are named, not passed over."""

CONTAINERS = {
    ".mp4": "mp4", ".m4v": "mp4", ".mov": "mov", ".mkv": "matroska", ".webm": "webm", ".ts": "mpegts", ".gif": "gif",
}  # fmt: skip
"""Endings of videos that can be written -> FFmpeg's name of the format."""

HOLD_ROTATION = (".mp4", ".m4v", ".mov", ".mkv", ".webm")
"""Those with a rotation tag."""

VIDEOS = (
    *CONTAINERS, ".avi", ".flv", ".mpg", ".mpeg", ".m2ts", ".mts", ".vob", ".wmv", ".asf", ".3gp", ".ogv", ".y4m",
    ".nut", ".mxf", ".apng",
)  # fmt: skip
"""What counts as a video when a folder is searched; FFmpeg reads more when a file is named."""

FRAME_NAMES = "frame_%08d.png"
"""Names of the frames in a folder, unless the user gives others."""

FRAME_SUFFIXES = (".png", ".tif", ".tiff", ".jpg", ".jpeg", ".webp", ".bmp", *CINEMA_IMAGES)
"""Endings of numbered frames that can be written."""

NUMBER = re.compile(r"%(?:0?(\d{1,2}))?d")


def ending(target: Path, names: str | None = None) -> str:
    """Return the container's suffix in lower case, or "" for a folder of frames, such as Show.S01E01.

    names: of frames, which make the target a folder whatever it is called.
    """
    suffix = target.suffix.lower()
    return suffix if suffix in CONTAINERS and names is None else ""


def job_folder(target: Path) -> Path:
    """Return where the unfinished work of `target` lies."""
    return target.with_name(target.name + ".osediff")


def is_image(path: Path) -> bool:
    """Return whether the suffix of `path` is that of an image."""
    return path.suffix.lower() in IMAGES


def is_photo(path: Path) -> bool:
    """Return whether the suffix of `path` is that of an image, HEIC among them, which is no frame of a sequence."""
    return is_image(path) or path.suffix.lower() in HEIC_IMAGES


def unreadable(paths: Iterable[Path]) -> str:
    """Return what to do about images of a kind that is not read here, where there are any."""
    kinds = {path.suffix.lower() for path in paths} & set(UNREADABLE_IMAGES)
    return f"; {' '.join(sorted(kinds))} are not read here, convert them to 16-bit PNG first" if kinds else ""


def is_video(path: Path) -> bool:
    """Return whether the suffix of `path` is that of a video."""
    return path.suffix.lower() in VIDEOS


def is_media(path: Path) -> bool:
    """Return whether the suffix of `path` is that of an image or a video."""
    return is_image(path) or is_video(path)


def is_pattern(path: Path) -> bool:
    """Return whether a path stands for numbered frames: an image's name with one number such as %06d or %d."""
    single = len(NUMBER.findall(path.name)) == 1
    return single and path.suffix.lower() in IMAGES and not path.exists()


def split_pattern(target: Path) -> tuple[Path, str | None]:
    """Return the folder and the names of numbered frames; any other path and None."""
    return (target.parent, target.name) if is_pattern(target) else (target, None)


def frame_name(names: str, number: int) -> str:
    """Return the name of a frame, as C's printf writes it: %06d is at least six digits."""
    return NUMBER.sub(lambda match: f"{number:0{match[1] or 1}d}", names).replace("%%", "%")


def matcher(names: str) -> re.Pattern[str]:
    """Return what matches the names of numbered frames as a whole; its one group is the number."""
    before, width, after = NUMBER.split(names)
    return re.compile(rf"{literal(before)}(\d{{{int(width or 1)},}}){literal(after)}")


def literal(part: str) -> str:
    return re.escape(part.replace("%%", "%"))


def numbered(pattern: Path) -> list[Path]:
    """Return the files that `pattern` stands for, by their numbers; none where the folder is missing."""
    match = matcher(pattern.name)
    if not pattern.parent.is_dir():
        return []
    numbers = {path: int(hit[1]) for path in pattern.parent.iterdir() if (hit := match.fullmatch(path.name))}
    return sorted((path for path in numbers if path.is_file()), key=numbers.__getitem__)
