"""Find the videos and photographs below what a user names, and name their results."""

import os
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache
from itertools import count
from pathlib import Path

from PIL import Image

from image_core.errors import MediaError
from osediff_video.api import AnyPath, as_path
from osediff_video.disc import disc_advice
from osediff_video.sources.animation import is_animation
from osediff_video.sources.folder import natural_order
from osediff_video.sources.frame_headers import read_header
from osediff_video.sources.kinds import kind_of
from osediff_video.suffixes import HEIC_IMAGES, WRITABLE_IMAGES
from osediff_video.workflow.library import is_made
from osediff_video.workflow.restore.item import Kind, RestoreItem, mark_failed
from osediff_video.workflow.restore.records import find_record

SYSTEM_FOLDERS = ("@eaDir", "#recycle", "$RECYCLE.BIN", "System Volume Information", "__MACOSX", "lost+found")
PROXIES = (".lrv", ".lrf")  # the small copies that action cameras write beside each video
LOSSY_PHOTOS = (*HEIC_IMAGES, ".jfif", ".jpe", ".jif", ".mpo")
OWN_RESULT = "a result of this program"


def find_sources(
    sources: AnyPath | Iterable[AnyPath], output: AnyPath | None = None, *, root: AnyPath | None = None
) -> list[RestoreItem]:
    """List the videos and photographs that `restore` takes, with the paths of their results. Nothing is decoded.

    sources: files and folders. Below a folder, hidden files and sidecars are ignored; discs, links to folders and
        this program's results are listed as skipped.
    output: as in `restore`.
    root: a folder whose structure the output mirrors, in place of each source's own.
    """
    paths = list_paths(sources)
    folder = choose_output(paths, output)
    items: dict[Path, RestoreItem] = {}
    for path in paths:
        base = path if len(paths) == 1 and path.is_dir() else path.parent
        if root is not None and path.is_relative_to(make_absolute(root)):
            base = make_absolute(root)
        for item in walk_path(path, base, folder, is_named=True):
            items.setdefault(item.source, item)
    return list(assign_targets(items.values(), folder))


def make_absolute(path: AnyPath) -> Path:
    return Path(os.path.abspath(as_path(path, "path")))  # noqa: PTH100 - removes .. and keeps the names of links


def list_paths(sources: AnyPath | Iterable[AnyPath]) -> list[Path]:
    """Return the sources as absolute paths. Raises TypeError, or ValueError for none."""
    named = [sources] if isinstance(sources, str | os.PathLike) else list(sources)
    if not named:
        raise ValueError("sources: expected at least one file or folder")
    return list(dict.fromkeys(map(make_absolute, named)))


def choose_output(paths: Sequence[Path], output: AnyPath | None) -> Path:
    if output is not None:
        return make_absolute(output)
    if len(paths) == 1 and paths[0].is_dir():
        return paths[0].parent / f"{paths[0].name}_restored"
    return paths[0].parent / "restored"


def walk_path(path: Path, base: Path, output: Path, is_named: bool = False) -> Iterator[RestoreItem]:
    """Yield the item of a file, or those below a folder. base: where their names begin."""
    item = RestoreItem(path, path.name if path == base else path.relative_to(base).as_posix())
    try:
        path.stat()  # reports a missing file, a dead link or a loop of links
        if reason := find_reason_to_skip(path, output, is_named):
            yield replace(item, state="skipped", summary=reason)
        elif path.is_dir():
            for inner in list_visible(path):
                yield from walk_path(inner, base, output)
        elif (kind := classify_file(path)) == "other":
            if is_named:
                yield replace(item, state="skipped", summary="neither a video nor a photograph")
        elif not is_named and is_result(path, kind):
            yield replace(item, kind=kind, state="skipped", summary=OWN_RESULT)
        else:
            yield replace(item, kind=kind)
    except OSError as error:
        yield mark_failed(item, error)


def list_visible(folder: Path) -> list[Path]:
    paths = (path for path in folder.iterdir() if not path.name.startswith(".") and path.suffix != ".osediff")
    return sorted((path for path in paths if path.name not in SYSTEM_FOLDERS), key=natural_order)


def find_reason_to_skip(path: Path, output: Path, is_named: bool) -> str | None:
    suffix = path.suffix.lower()
    if path.is_dir():
        if output.exists() and path.samefile(output):
            return "the output folder"
        if path.is_symlink() and not is_named:
            return "a link to a folder; name it to include it"
        return disc_advice(path)
    if suffix in (".iso", ".img"):
        return disc_advice(path)
    if not path.is_file() or kind_of(path) != "unreadable":
        return None
    if suffix in HEIC_IMAGES:
        return "HEIC needs the extra heic: pip install pillow-heif"
    return "this format is not read; export a TIFF or a PNG first"


def classify_file(path: Path) -> Kind:
    """Return whether a file is a video or a photograph; an animation is a video."""
    suffix = path.suffix.lower()
    if not path.is_file() or suffix in PROXIES:
        return "other"
    kind = kind_of(path)
    with suppress(Exception):  # decoders of malformed files raise anything; planning names the file
        if suffix == ".gif":
            with Image.open(path) as image:
                return "video" if getattr(image, "is_animated", False) else "photo"
        if suffix in (".webp", ".avif") and is_animation(path):
            return "video"
    if kind == "image":
        return "photo"
    return "video" if kind == "video" else "other"


def is_result(path: Path, kind: Kind) -> bool:
    """Return whether this program made a file."""
    if kind == "photo":
        return read_header(path).is_result
    with suppress(MediaError):  # planning names the file
        return is_made(path)
    return False


def name_result(path: Path, kind: Kind) -> str:
    suffix = path.suffix.lower()
    if kind == "video":
        return path.name if suffix == ".mp4" else f"{path.stem}.mp4"
    if kind == "other" or (suffix in WRITABLE_IMAGES and suffix != ".bmp"):  # BMP holds no provenance metadata
        return path.name
    return path.stem + (".jpg" if suffix in LOSSY_PHOTOS else ".png")


def count_result_names(folder: Path) -> Counter[str]:
    """Count the names that the files of a folder would get, in lower case, as on the drives that TVs read."""
    with suppress(OSError):
        return Counter(name_result(path, classify_file(path)).lower() for path in list_visible(folder))
    return Counter()


def choose_target(item: RestoreItem, output: Path, count_names: Callable[[Path], Counter[str]]) -> Path:
    """Return the path of a result; one that exists keeps its name."""
    source = item.source
    short = (output / item.name).with_name(name_result(source, item.kind))
    long = short.with_name(source.name + short.suffix)
    record = find_record(output, long)
    if record and record.source_name == source.name:
        return long
    record = find_record(output, short)
    owner = record.source_name if record and record.source_name else short.name
    if owner != source.name and count_names(source.parent)[short.name.lower()] > 1:
        return long
    return short


def assign_targets(items: Collection[RestoreItem], output: Path) -> Iterator[RestoreItem]:
    """Give each source its own result: a.avi becomes a.avi.mp4 if a.mov lies beside it, whether selected or not."""
    count_names = cache(count_result_names)
    sources = {item.source.resolve() for item in items if item.state == "found"}
    taken: set[str] = set()
    for item in items:
        if item.state != "found":
            yield item
            continue
        usual = choose_target(item, output, count_names)
        target = usual
        numbers = count(2)
        while str(target).lower() in taken:
            target = usual.with_stem(f"{usual.stem} ({next(numbers)})")
        place = Path(os.path.realpath(target))  # unlike resolve, it accepts a loop of links
        if place in sources and place != item.source.resolve():
            reason = f"{target}: is a source too, which is never touched; choose another output folder"
            yield replace(item, state="failed", summary=reason)
            continue
        taken.add(str(target).lower())
        yield replace(item, target=target)
