"""Find the videos and photographs below what a user names, and name their results."""

import os
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache
from pathlib import Path

from PIL import Image

from image_core.options.arguments import AnyPath, check_arguments
from osediff_video.api.loading import as_path
from osediff_video.files.suffixes import HEIC_IMAGES, IMAGES, WRITABLE_IMAGES
from osediff_video.files.target import add_number, shorten_name
from osediff_video.job.ending import is_made
from osediff_video.sources.animation import is_animated_image
from osediff_video.sources.frame_headers import read_header
from osediff_video.sources.frame_list import natural_order
from osediff_video.sources.kinds import MORE_IMAGES, kind_of, list_visible, read_head, without_litter
from osediff_video.workflow.batch.restore_item import Kind, RestoreItem
from osediff_video.workflow.batch.walk import Found, walk
from osediff_video.workflow.restore.records import find_in_output

LOSSY_PHOTOS = (*HEIC_IMAGES, ".jfif", ".jpe", ".jif", ".mpo")
NO_HEIC = "HEIC needs the extra heic: pip install pillow-heif"
NOT_READ = "this format is not read; export a TIFF or a PNG first"
OWN_RESULT = "a result of this program"


@check_arguments
def find_sources(
    sources: AnyPath | Iterable[AnyPath], output: AnyPath | None = None, *, root: AnyPath | None = None
) -> list[RestoreItem]:
    """List the videos and photographs that `restore` takes, with the paths of their results. Nothing is decoded.

    sources: files and folders. Below a folder, hidden files, recycle bins, thumbnails, audio and sidecars are ignored;
        discs, links to folders and this program's results are listed as skipped.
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
        for item in list_items(path, base, folder):
            items.setdefault(item.source, item)
    return list(assign_targets(items.values(), folder))


def make_absolute(path: AnyPath) -> Path:
    return Path(os.path.abspath(as_path(path, "path")))  # noqa: PTH100 - removes .. and keeps the names of links


def list_paths(sources: AnyPath | Iterable[AnyPath]) -> list[Path]:
    """Return the sources as absolute paths. Raises TypeError, or ValueError for none."""
    named = [sources] if isinstance(sources, str | os.PathLike) else list(sources)
    if not named:
        raise ValueError("sources: expected at least one file or folder")
    return without_litter(list(dict.fromkeys(map(make_absolute, named))))


def choose_output(paths: Sequence[Path], output: AnyPath | None) -> Path:
    if output is not None:
        return make_absolute(output)
    if len(paths) == 1 and paths[0].is_dir():
        return paths[0].parent / f"{paths[0].name}_restored"
    return paths[0].parent / "restored"


def list_items(path: Path, base: Path, output: Path) -> Iterator[RestoreItem]:
    """Yield the item of a file, or those below a folder. base: where their names begin."""
    is_output = path.is_dir() and output.exists() and path.samefile(output)
    files = [Found(path, "skipped", "the output folder")] if is_output else walk(path, output)
    for found in sorted(
        files, key=lambda one: [natural_order(Path(part)) for part in one.path.parts[len(path.parts) :]]
    ):
        source = found.path
        item = RestoreItem(source, source.name if source == base else source.relative_to(base).as_posix())
        kind = classify_file(source, found.kind)
        if found.reason:
            yield replace(item, state="failed" if found.kind == "failed" else "skipped", summary=found.reason)
        elif found.kind == "unreadable":
            yield replace(item, state="skipped", summary=NO_HEIC if source.suffix.lower() in HEIC_IMAGES else NOT_READ)
        elif kind == "other":
            if source == path:
                yield replace(item, state="skipped", summary="neither a video nor a photograph")
        elif source != path and (read_header(source).is_result if kind == "photo" else is_made(source)):
            yield replace(item, kind=kind, state="skipped", summary=OWN_RESULT)
        else:
            yield replace(item, kind=kind)


def classify_file(path: Path, kind: str) -> Kind:
    """Return whether a file is a video or a photograph; an animation is a video. kind: as the walker found it."""
    if kind not in ("image", "video"):
        return "other"
    with suppress(Exception):  # decoders of malformed files raise anything; planning names the file
        if kind == "image":
            return "video" if path.suffix.lower() in (".webp", ".avif", ".png") and is_animated_image(path) else "photo"
        if read_head(path).startswith(b"GIF8"):
            with Image.open(path) as image:
                return "video" if getattr(image, "is_animated", False) else "photo"
    return "photo" if kind == "image" else "video"


def name_result(path: Path, kind: Kind) -> str:
    suffix = path.suffix.lower()
    if kind == "video":
        return path.name if suffix == ".mp4" else f"{path.stem}.mp4"
    if kind == "other" or (suffix in WRITABLE_IMAGES and suffix != ".bmp"):  # BMP holds no provenance metadata
        return path.name
    return path.stem + (".jpg" if suffix in LOSSY_PHOTOS or is_unnamed_jpeg(path) else ".png")


def is_unnamed_jpeg(path: Path) -> bool:
    """Return whether only the content tells a JPEG, as in photo.jpg_large."""
    return path.suffix.lower() not in (*IMAGES, *MORE_IMAGES) and read_head(path).startswith(b"\xff\xd8\xff")


def count_result_names(folder: Path) -> Counter[str]:
    """Count the names that the files of a folder would get, in lower case, as on the drives that TVs read."""
    with suppress(OSError):
        kinds = {path: kind_of(path) if path.is_file() else "other" for path in list_visible(folder)}
        return Counter(name_result(path, classify_file(path, kind)).lower() for path, kind in kinds.items())
    return Counter()


def choose_target(item: RestoreItem, output: Path, count_names: Callable[[Path], Counter[str]]) -> Path:
    """Return the path of a result; one that exists keeps its name."""
    source = item.source
    usual = (output / item.name).with_name(name_result(source, item.kind))
    short = shorten_name(usual)
    long = shorten_name(usual.with_name(source.name + usual.suffix))
    record = find_in_output(output, long)
    if record and record.source_name == source.name:
        return long
    record = find_in_output(output, short)
    owner = record.source_name if record and record.source_name else usual.name
    if owner != source.name and count_names(source.parent)[usual.name.lower()] > 1:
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
        target = add_number(choose_target(item, output, count_names), lambda path: str(path).lower() in taken)
        place = Path(os.path.realpath(target))  # unlike resolve, it accepts a loop of links
        if place in sources and place != item.source.resolve():
            reason = f"{target}: is a source too, which is never touched; choose another output folder"
            yield replace(item, state="failed", summary=reason)
            continue
        taken.add(str(target).lower())
        yield replace(item, target=target)
