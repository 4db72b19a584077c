"""Tell what the files of a folder are: by their names, or where those say nothing, by their first bytes."""

import importlib.util
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Literal

from osediff_video.suffixes import HEIC_IMAGES, IMAGES, UNREADABLE_IMAGES, VIDEOS

Kind = Literal["image", "video", "unreadable", "other"]

MORE_IMAGES = (".jif", ".ico", ".pcx", ".dib", ".j2k", ".j2c", ".jpx", ".jpf", ".sgi", ".mpo")
MORE_VIDEOS = (
    ".divx", ".xvid", ".f4v", ".ogm", ".3g2", ".rm", ".rmvb", ".dv", ".dif", ".m2t", ".trp", ".tp", ".tod", ".m2v",
    ".m1v", ".mpe", ".mp2v", ".mpv", ".qt", ".hevc", ".h264", ".h265", ".264", ".265", ".ivf", ".amv", ".wtv", ".evo",
    ".vro", ".nsv", ".mjpeg", ".mjpg", ".obu", ".mk3d",
)  # fmt: skip
"""Endings that are rarer; they are looked for only where somebody names a folder."""

SIDECARS = {
    ".txt", ".srt", ".ass", ".ssa", ".sub", ".idx", ".vtt", ".nfo", ".xmp", ".xml", ".json", ".thm", ".aae", ".ini",
    ".db", ".md", ".pdf", ".lrc", ".ifo", ".bup", ".cpi", ".bdm", ".mpl", ".wav", ".mp3", ".m4a", ".aac", ".flac",
    ".toml", ".csv",
}  # fmt: skip
"""What lies beside images and videos, whose content need not be looked at."""


def kind_of(path: Path) -> Kind:
    """Return what a file is, by the ending of its name, or by its content where that is none of ours."""
    suffix = path.suffix.lower()
    reads_heic = suffix in HEIC_IMAGES and importlib.util.find_spec("pillow_heif") is not None
    if suffix in IMAGES or suffix in MORE_IMAGES or reads_heic:
        return "image"
    if suffix in VIDEOS or suffix in MORE_VIDEOS:
        return "video"
    if suffix in UNREADABLE_IMAGES:
        return "unreadable"
    return "other" if suffix in SIDECARS else kind_of_content(path)


def kind_of_content(path: Path) -> Kind:
    """Return what the first bytes of a file say that it is."""
    try:
        with path.open("rb") as file:
            head = file.read(400)
    except OSError:
        return "other"
    is_image = head.startswith((b"\xff\xd8\xff", b"\x89PNG\r\n", b"II*\0", b"MM\0*")) or head[8:12] == b"WEBP"
    brand = head[8:12] if head[4:8] == b"ftyp" else b""
    if is_image or brand == b"avif":
        return "image"
    if brand in (b"heic", b"heix", b"mif1"):
        return "unreadable"
    starts = (b"\x1a\x45\xdf\xa3", b"\0\0\x01\xba", b"\0\0\x01\xb3", b"FLV\x01", b"\x30\x26\xb2\x75", b".RMF")
    is_stream = len(head) > 376 and {head[0], head[188], head[376]} == {0x47}
    is_audio = brand.startswith((b"M4A", b"M4B"))
    is_video = (brand and not is_audio) or head[8:12] == b"AVI " or head.startswith(starts) or is_stream
    return "video" if is_video else "other"


def folders_below(folder: Path, leave: Path | None = None) -> Iterator[tuple[Path, list[Path]]]:
    """Yield `folder` and those within, each with its files in order; no hidden ones, links, or unfinished work.

    leave: a folder that is passed over, where results go.
    """
    paths = sorted(path for path in folder.iterdir() if not path.name.startswith(".") and path.suffix != ".osediff")
    inner = [path for path in paths if path.is_dir()]
    yield folder, [path for path in paths if path.is_file()]
    for path in inner:
        if not path.is_symlink() and (leave is None or path.resolve() != leave):
            yield from folders_below(path, leave)


def list_videos(folder: str | Path) -> list[Path]:
    """Return the videos in a folder, sorted by name, without opening them.

    folder: its subfolders and hidden files are left out.

    Raises OSError for a folder that cannot be read.
    """
    _, files = next(folders_below(Path(folder)))
    return [path for path in files if kind_of(path) == "video"]


def left_out(paths: Iterable[Path]) -> str:
    """Say how many files of which endings are left out, and why; nothing where there are none."""
    counts = Counter((kind_of(path) == "unreadable", path.suffix.lower() or "without an ending") for path in paths)
    groups = [
        (", ".join(f"{count} {ending}" for (raw, ending), count in sorted(counts.items()) if raw == is_raw), why)
        for is_raw, why in ((True, "not read here, convert them to 16-bit PNG first"), (False, "of another kind"))
    ]
    return "; ".join(f"{files} ({why})" for files, why in groups if files)
