"""Tell what the files of a folder are: by their names, or where those say nothing, by their first bytes."""

import importlib.util
import stat
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from functools import lru_cache
from pathlib import Path
from typing import Literal

from image_core.errors import MediaError, ReadError
from image_core.options.arguments import check_arguments
from image_core.storage.reading import open_input
from osediff_video.files.suffixes import HEIC_IMAGES, IMAGES, UNREADABLE_IMAGES, VIDEOS
from osediff_video.files.system_files import is_litter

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
    ".toml", ".csv", ".mks",
}  # fmt: skip
"""What lies beside images and videos, whose content need not be looked at."""

IMAGE_STARTS = (b"\xff\xd8\xff", b"\x89PNG\r\n", b"II*\0", b"MM\0*", b"\0\0\0\x0cjP  ", b"\xff\x4f\xff\x51")
SERIES_OF_IMAGES = (".apng", ".mjpeg", ".mjpg")
AUDIO_OR_VIDEO = (b"\x1a\x45\xdf\xa3", b"\x30\x26\xb2\x75", b".RMF", b"OggS", b"FLV\x01")

SYSTEM_FOLDERS = {
    "$recycle.bin", "recycler", "recycled", "#recycle", "@recycle", "network trash folder",
    "#snapshot", "@recently-snapshot", "@sharesnap", "~snapshot",
    "thmbnl", "system volume information", "lost+found",
}  # fmt: skip
"""Recycle bins, snapshots, thumbnails and the like, in lower case."""
DERIVED = (".osediff", ".lrdata", ".trickplay", ".lrv", ".lrf")
"""Suffixes of unfinished work, the previews of Lightroom and Jellyfin, and the small copies of action cameras."""
PHOTO_LIBRARIES = (".photoslibrary", ".photolibrary", ".aplibrary", ".migratedphotolibrary")
ORIGINALS = ("originals", "masters")


def kind_of(path: Path) -> Kind:
    """Return what a file is, by its suffix and its first bytes. Audio in a video's container is no video."""
    suffix = path.suffix.lower()
    if suffix in IMAGES or suffix in MORE_IMAGES:
        return "image"
    if suffix in UNREADABLE_IMAGES:
        return "image" if suffix in HEIC_IMAGES and reads_heic() else "unreadable"
    if suffix in SIDECARS:
        return "other"
    head = read_head(path)
    kind = kind_of_content(head)
    if (suffix in VIDEOS or suffix in MORE_VIDEOS) and (kind != "image" or suffix in SERIES_OF_IMAGES):
        kind = "video"
    may_be_audio = head.startswith(AUDIO_OR_VIDEO) or head[4:8] == b"ftyp"
    if kind == "video" and may_be_audio and holds_only_audio(path, path.stat().st_mtime_ns):
        return "other"
    return kind


def reads_heic() -> bool:
    return importlib.util.find_spec("pillow_heif") is not None


def read_head(path: Path) -> bytes:
    with suppress(OSError, ReadError):  # the job reports it
        if path.is_file():  # a named pipe would wait
            with open_input(path) as file:
                return file.read(400)
    return b""


def kind_of_content(head: bytes) -> Kind:
    """Return what the first bytes of a file say that it is."""
    brand = head[8:12] if head[4:8] == b"ftyp" else b""
    is_bmp = head.startswith(b"BM") and head[6:10] == bytes(4)
    if head.startswith(IMAGE_STARTS) or head[8:12] == b"WEBP" or is_bmp or brand == b"avif":
        return "image"
    if brand in (b"heic", b"heix", b"mif1"):
        return "image" if reads_heic() else "unreadable"
    starts = (b"\x1a\x45\xdf\xa3", b"\0\0\x01\xba", b"\0\0\x01\xb3", b"FLV\x01", b"\x30\x26\xb2\x75", b".RMF")
    is_stream = len(head) > 376 and {head[0], head[188], head[376]} == {0x47}
    is_audio = brand.startswith((b"M4A", b"M4B"))
    is_video = (brand and not is_audio) or head[8:12] == b"AVI " or head.startswith((*starts, b"GIF8")) or is_stream
    return "video" if is_video else "other"


@lru_cache(1 << 14)  # `watch` asks every second
def holds_only_audio(path: Path, changed_ns: int) -> bool:  # noqa: ARG001 - part of the key
    from av.stream import Disposition  # --help must not wait for PyAV

    from osediff_video.media.container import open_container

    with suppress(MediaError), open_container(path, packets_only=True) as container:  # the job names a damaged file
        videos = [stream for stream in container.streams.video if not stream.disposition & Disposition.attached_pic]
        return bool(container.streams.audio) and not videos
    return False


def list_visible(folder: Path) -> list[Path]:
    """Return what a user keeps in a folder, by name: nothing hidden, deleted, derived or unfinished. Raises OSError."""
    paths = [path for path in folder.iterdir() if not is_ignored(path)]
    if folder.suffix.lower() in PHOTO_LIBRARIES:
        paths = [path for path in paths if path.name.lower() in ORIGINALS]
    return sorted(paths)


def is_ignored(path: Path) -> bool:
    name = path.name.lower()
    if name.startswith(".") or is_litter(name) or name in SYSTEM_FOLDERS or name.endswith(DERIVED):
        return True
    with suppress(OSError):  # the caller reports it
        status = path.lstat()
        is_hidden_on_windows = getattr(status, "st_file_attributes", 0) & stat.FILE_ATTRIBUTE_HIDDEN
        return bool(is_hidden_on_windows or getattr(status, "st_flags", 0) & stat.UF_HIDDEN)
    return False


def without_litter[Named: (str, Path)](named: list[Named]) -> list[Named]:
    """Return the sources without the files of a file manager that a * has matched, unless nothing else is named."""
    return [path for path in named if not is_litter(Path(path).name)] or named


@check_arguments
def list_videos(folder: str | Path) -> list[Path]:
    """Return the videos in a folder, sorted by name, without opening them.

    folder: its subfolders and hidden files are left out.

    Raises OSError for a folder that cannot be read.
    """
    return [path for path in list_visible(Path(folder)) if path.is_file() and kind_of(path) == "video"]


def left_out(paths: Iterable[Path]) -> str:
    """Say how many files of which endings are left out, and why; nothing where there are none."""
    counts = Counter((kind_of(path) == "unreadable", path.suffix.lower() or "without an ending") for path in paths)
    groups = [
        (", ".join(f"{count} {ending}" for (raw, ending), count in sorted(counts.items()) if raw == is_raw), why)
        for is_raw, why in ((True, "not read here, convert them to 16-bit PNG first"), (False, "of another kind"))
    ]
    return "; ".join(f"{files} ({why})" for files, why in groups if files)
