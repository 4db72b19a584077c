"""Decide who owns the target: what may be written where.

Every way to a result has `check_target` before the work, and `put_in_place` at the end. Never touched: a source, what
holds a source, a link, a file that is not ours in a folder, and, unless the user asked to overwrite, anything that is
there already, also when it appeared while the work was done.
"""

import os
import re
import unicodedata
import zlib
from collections.abc import Callable, Collection, Sequence
from itertools import count
from pathlib import Path

from image_core.errors import ImageError, MediaError, OutputError
from image_core.storage.permissions import restrict
from osediff_video.files.disc_images import refuse_disc
from osediff_video.files.privacy import find_guards
from osediff_video.files.suffixes import (
    CINEMA_IMAGES,
    CONTAINERS,
    FRAME_NAMES,
    FRAME_SUFFIXES,
    NUMBER,
    PIPE,
    UNREADABLE_IMAGES,
    WRITABLE_IMAGES,
    ending,
    is_image,
    is_media,
    is_pattern,
    matcher,
    split_pattern,
    unreadable,
)
from osediff_video.files.system_files import is_litter

OR_FOLDER = ", or a folder that is there already"
LONGEST_NAME_BYTES = 255
"""What nearly every file system takes."""
JOB_NAME_BYTES = 24
"""Room for what is added to the name of a video while it is made."""
SHORTENED_BYTES = 180
"""What is kept of a name that is too long, so that there is room for a number, a language or a model."""
NOT_ON_WINDOWS = re.compile(r'[<>:"|?*]|^(?:con|prn|aux|nul|com[1-9]|lpt[1-9])(?=\.|$)', re.IGNORECASE)
DIGITS = re.compile(r"\d+")
IN_USE = "is write-protected or open in another program; close it there, then run the same command again"


class TargetExistsError(OutputError):
    """Report a target that only an order to overwrite may replace. cause: the message without that advice."""

    def __init__(self, cause: str) -> None:
        super().__init__(cause)
        self.cause = cause

    def __str__(self) -> str:
        return f"{self.cause}; add --overwrite to replace it"


def check_target(
    sources: Path | Sequence[Path],
    target: Path,
    overwrite: bool,
    names: str | None = None,
    creates_folder: bool = False,
    kept: Collection[str] = (),
) -> None:
    """Refuse a target of a video that cannot or must not be written.

    sources: everything the result is made from.
    target: a video, a folder, or a pattern such as out/%06d.png.
    names: names of frames in a folder, if that is not said by `target`; None is frame_%08d.png.
    creates_folder: the folder of the target may still be missing.
    kept: the names that frames take over from the source.

    Raises MediaError for a missing source, OutputError for the target.
    """
    check_frame_suffix(target)
    target, selected = split_pattern(target)
    names = selected or names
    if target == PIPE:
        return
    check_video_name(target)
    sources = [sources] if isinstance(sources, Path) else list(sources)
    for source in sources:
        if source != PIPE and not (source.exists() or is_pattern(source)):
            raise MediaError(f"{source}: no such file{unreadable([source])}")
        refuse_disc(source)
    is_folder = not ending(target, names)
    keep_sources(sources, target, is_video=not is_folder)
    if is_folder and names is None:
        check_unnamed_frames(sources, target)
    if target.is_dir() != is_folder and target.exists():
        raise OutputError(f"{target}: is already a {'folder' if target.is_dir() else 'file'}; choose another output")
    if is_folder and (target.name in ("", "..") or os.path.ismount(target)):
        raise OutputError(f"{target}: frames arrive as a whole folder, which cannot replace this one; name one in it")
    check_replaceable(target, overwrite, names, kept)
    check_parent(target, creates_folder)


def check_frame_suffix(target: Path) -> None:
    """Refuse the name of an image that cannot be written, such as out/%04d.jxl, which would become a folder's."""
    suffix = target.suffix.lower()
    is_numbered = bool(NUMBER.search(target.name)) and suffix not in CONTAINERS
    if (is_numbered or suffix in UNREADABLE_IMAGES) and suffix not in FRAME_SUFFIXES and not target.exists():
        what = f"frames cannot be written as {suffix}" if suffix else "has no file extension"
        raise OutputError(f"{target}: {what}; expected one of {' '.join(FRAME_SUFFIXES)}")


def check_unnamed_frames(sources: Sequence[Path], target: Path) -> None:
    """Refuse a target without a container's suffix, unless it is the folder for an image sequence's result."""
    has_sequence = any(source.is_dir() or is_pattern(source) for source in sources)
    if has_sequence and (target.is_dir() or not is_media(target)):
        return
    expected = f"expected one of {' '.join(CONTAINERS)}"
    if is_image(target) and all(map(is_image, sources)):
        raise OutputError(f"{target}: upscale writes videos; for an image, use osediff-video image")
    if target.suffix.lower() in FRAME_SUFFIXES:
        expected += f", or a pattern such as {target.stem}/%04d{target.suffix}"
    if target.suffix:
        raise OutputError(f"{target}: cannot write {target.suffix}; {expected}")
    raise OutputError(f"{target}: has no file extension; {expected}{OR_FOLDER}")


def check_name(target: Path, longest: int = LONGEST_NAME_BYTES) -> None:
    """Refuse a name that the file system does not take. Raises OutputError."""
    if (size := len(os.fsencode(target.name))) > longest:
        raise OutputError(f"{target.name[:40]}...: the name has {size} bytes; expected at most {longest}; use --output")
    if os.name == "nt":
        for name in target.parts[bool(target.anchor) :]:
            if found := NOT_ON_WINDOWS.search(name):
                raise OutputError(f"{target}: Windows does not allow {found[0]} in a name; choose another output")


def check_video_name(target: Path) -> None:
    """Refuse a name that leaves no room for that of the unfinished work. Raises OutputError."""
    check_name(target, LONGEST_NAME_BYTES - JOB_NAME_BYTES)


def check_image_target(source: Path, target: Path, overwrite: bool) -> None:
    """Refuse a target of one image that cannot or must not be written.

    Raises ImageError for a missing source, OutputError for the target.
    """
    check_name(target)
    if len(os.fsencode(source.name)) > LONGEST_NAME_BYTES or not source.exists():
        raise ImageError(f"{source}: no such file")
    if target.is_dir():
        raise OutputError(f"{target}: is already a folder; choose another output")
    if target.suffix.lower() not in WRITABLE_IMAGES:
        what = f"cannot write {target.suffix}" if target.suffix else "has no file extension"
        folder = "" if target.suffix else OR_FOLDER
        raise OutputError(f"{target}: {what}; expected one of {' '.join(WRITABLE_IMAGES)}{folder}")
    keep_sources([source], target)
    check_replaceable(target, overwrite)


def keep_sources(sources: Sequence[Path], target: Path, is_video: bool = False) -> None:
    """Refuse a target that is a source, holds one, or lies in a folder that is one. Raises OutputError.

    is_video: it may lie among the frames of a source, since it is never read as one of them.
    """
    place = target.resolve()
    for source in (source for source in sources if source != PIPE):
        origin = split_pattern(source)[0].resolve()
        if place == origin or (target.exists() and source.exists() and target.samefile(source)):
            raise OutputError(f"{target}: is the source itself, which is never touched; choose another output")
        if place in origin.parents:
            raise OutputError(f"{target}: holds the source {source}, which is never touched; choose another output")
        if origin.is_dir() and origin in place.parents and not is_video:
            raise OutputError(f"{target}: lies in the source {source}, which is never touched; choose another output")


def check_replaceable(target: Path, overwrite: bool, names: str | None = None, kept: Collection[str] = ()) -> None:
    """Refuse to replace what stands at `target` if it must not be replaced. Raises OutputError.

    names, kept: as in `check_target`. An empty folder may always be replaced.
    """
    if target.is_symlink():
        raise OutputError(f"{target}: is a link, which is never written through; name the file itself")
    if not target.exists() or (target.is_dir() and not list_content(target)):
        return
    if target.is_dir() and (foreign := min(list_content(target) - list_ours(target, names, kept), default=None)):
        ours = "frames that are named like the new ones" if kept else names or "frame_NNNNNNNN.png"
        raise OutputError(
            f"{target}: holds {foreign.name}, and even --overwrite replaces only folders of {ours}; "
            "choose another output"
        )
    if not overwrite:  # last, since this error advises --overwrite
        raise TargetExistsError(f"{target}: already exists")


def check_not_in_use(target: Path) -> None:
    """Refuse a target that Windows will not let us replace when the work is done. Raises OutputError."""
    if os.name != "nt" or target == PIPE or not target.exists():
        return
    try:
        for path in list_content(target) if target.is_dir() else [target]:
            path.rename(path)  # changes nothing, but needs the same access as replacing it
    except PermissionError as error:
        raise OutputError(f"{path}: {IN_USE}") from error
    if not os.access(target, os.W_OK):
        raise OutputError(f"{target}: {IN_USE}")


def list_content(folder: Path) -> set[Path]:
    """Return what a folder holds, without what file managers leave there. Raises OSError."""
    return {path for path in folder.iterdir() if not is_litter(path.name)}


def list_ours(folder: Path, names: str | None, kept: Collection[str]) -> set[Path]:
    """Return the plain files in a folder of frames that have a name which this program writes, in any format."""
    patterns = [matcher(Path(pattern).stem) for pattern in (names or FRAME_NAMES, FRAME_NAMES)]
    shapes = {DIGITS.sub("0", Path(name).stem) for name in kept}  # the source may have had other frames
    frames = (path for path in folder.iterdir() if path.suffix.lower() in FRAME_SUFFIXES)
    named = (
        path
        for path in frames
        if DIGITS.sub("0", path.stem) in shapes or any(one.fullmatch(path.stem) for one in patterns)
    )
    return {path for path in named if path.is_file() and not path.is_symlink()}


def find_existing(folder: Path) -> Path:
    """Return the folder, or the nearest one above it that exists."""
    folder = folder.absolute()
    return next(path for path in (folder, *folder.parents) if os.path.lexists(path))


def create_folder(folder: Path, mirrored: Path | None = None) -> None:
    """Create a folder for results unless it exists. Raises OutputError.

    mirrored: the folder of their sources. Each new folder is as private as its counterpart.
    """
    if mirrored and not folder.parent.exists():
        create_folder(folder.parent, mirrored.parent)
    try:
        is_new = not folder.exists()
        folder.mkdir(parents=True, exist_ok=True)
        if mirrored and is_new:
            restrict(folder, find_guards(mirrored, folder))
    except OSError as error:
        raise OutputError(f"{folder}: cannot be created ({error.strerror}); choose another output") from error


def check_parent(target: Path, creates_folder: bool = False) -> None:
    """Refuse a target whose folder is missing or cannot be written. Raises OutputError."""
    folder = find_existing(target.parent) if creates_folder else target.absolute().parent
    if not folder.is_dir():
        what = "exists and is not a folder" if folder.exists() else "no such folder; create it first"
        raise OutputError(f"{folder}: {what}")
    if not os.access(folder, os.W_OK):
        raise OutputError(f"{folder}: not writable; choose another output")


def shorten_name(target: Path, mark: str = "") -> Path:
    """Return the target with a mark before its extension. A name that is too long is cut, and told apart by a hash."""
    suffix = target.suffix if is_media(target) or os.path.isfile(target) else ""  # noqa: PTH113 - never raises
    stem = target.name.removesuffix(suffix)  # the name of a folder may have dots
    longest = LONGEST_NAME_BYTES - (0 if suffix.lower() in WRITABLE_IMAGES else JOB_NAME_BYTES)
    if len(os.fsencode(stem + mark + suffix)) > longest:
        whole = os.fsencode(stem)
        stem = f"{whole[:SHORTENED_BYTES].decode(errors='ignore')}~{zlib.crc32(whole):08x}"
    return target.with_name(stem + mark + suffix)


def fold_name(path: Path | str) -> str:
    """Return what is equal for names that are one file on macOS or Windows."""
    return unicodedata.normalize("NFC", str(path)).lower()


def add_number(target: Path, is_taken: Callable[[Path], bool], pattern: str = " ({})") -> Path:
    """Return the target, numbered from 2 if it is taken."""
    numbered = (shorten_name(target, pattern.format(number)) for number in count(2))
    return next(path for path in numbered if not is_taken(path)) if is_taken(target) else target


def default_target(source: Path, scale: str) -> Path:
    """Return where the result goes if no target is given: beside the source, named by `scale` ("x4", "1080p").

    A container that can be written is kept; any other becomes .mkv, which holds everything.
    """
    resolved = split_pattern(source)[0].resolve()
    return resolved.parent / result_name(source, scale)


def result_name(source: Path, scale: str) -> str:
    """Return the file name of the result of a video or folder of frames."""
    if source.is_dir() or is_pattern(source):
        return f"{split_pattern(source)[0].resolve().name}_{scale}"
    suffix = source.suffix.lower() if source.suffix.lower() in CONTAINERS else ".mkv"
    return shorten_name(Path(source.stem + suffix), f"_{scale}").name


def default_image_target(source: Path, label: str) -> Path:
    """Return where the result of one image goes unasked: beside it, named by `label` ("x4", "1080p")."""
    return shorten_name(source.parent / f"{source.stem}{default_image_suffix(source)}", f"_{label}")


def default_image_suffix(source: Path) -> str:
    return source.suffix.lower() if source.suffix.lower() in CINEMA_IMAGES else ".png"


def name_page(target: Path, number: int) -> Path:
    """Return where a further page goes if the result's format holds only one: a_x4.page2.png."""
    return target.with_stem(f"{target.stem}.page{number}")


def find_result_stem(path: Path) -> Path | None:
    """Return the result, without its suffix, of a further page, an animation or a motion photo's video."""
    found = re.fullmatch(r"(.+)\.(?:page\d+|animation|motion)\.\w+", path.name)
    return path.with_name(found[1]) if found else None


def name_edited(target: Path) -> Path:
    """Return the free name under which a file is kept: a (edited).jpg."""
    target = split_pattern(target)[0]
    return add_number(shorten_name(target, " (edited)"), os.path.lexists)
