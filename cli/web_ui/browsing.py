"""List the served folders, and find the sources that a path stands for."""

import mimetypes
from collections.abc import Callable
from pathlib import Path
from typing import Any

from cli.web_ui.folders import Folders
from osediff_video import MediaError, RestoreItem, is_album, list_videos, read_frame
from osediff_video.workflow.restore.files import choose_output, list_items

LEAST_FRAMES = 3
LEAST_JPEG_FRAMES = 12
"""Fewer similar images are several shots of one subject."""


def open_path(
    folders: Folders, words: str, as_photos: bool = False, report: Callable[[str], None] = lambda _: None
) -> dict[str, Any]:
    """Return a source or those below a folder as `files`; `source` and `label` repeat the first.

    as_photos: no folder is taken as the frames of a video. report: called with a line of progress.
    Raises OseDiffError.
    """
    path = folders.readable(words)
    report(f"Opening {path.name}")
    items = []
    for item in list_items(path, path if path.is_dir() else path.parent, choose_output([path], None)):
        items.append(item)
        report(f"Opening {path.name}: {len(items):,} files")
    skipped = []
    if path.is_dir():
        sources = list_sources(folders, path, items, as_photos)  # each is read when it comes into view
        skipped = [item for item in items if item.kind == "other"]
    else:
        read_frame(path)
        sources = {path: (path.name, "photo" if items[0].kind == "photo" else "video")}
    if not sources and skipped:
        raise MediaError(f"{skipped[0].name}: {skipped[0].summary}")
    if not sources:
        raise MediaError(f"{path}: has no videos or images, apart from earlier results")
    files = [{"source": str(source), "label": label} for source, (label, _) in sources.items()]
    left_out = [{"source": str(item.source), "label": item.name, "reason": item.summary} for item in skipped]
    return {**files[0], "files": files, "kinds": [kind for _, kind in sources.values()], "skipped": left_out}


def list_sources(folders: Folders, top: Path, items: list[RestoreItem], as_photos: bool) -> dict[Path, tuple[str, str]]:
    """Return the label and the kind of each source by its resolved path. A folder of frames is one source."""
    by_folder: dict[Path, list[RestoreItem]] = {}
    for item in items:
        if item.state == "found":
            by_folder.setdefault(item.source.parent, []).append(item)
    sources: dict[Path, tuple[str, str]] = {}
    for folder, found in sorted(by_folder.items()):
        if not folders.serves(folder):
            continue
        # links to folders are not entered, so only a link to a file leads elsewhere
        links = {item.source: item.source.resolve() for item in found if item.source.is_symlink()}
        inner = [item for item in found if item.source not in links or folders.serves(links[item.source])]
        if not as_photos and may_be_frames(inner) and not is_album(folder):
            sources[folder] = top.name if folder == top else folder.relative_to(top).as_posix(), "sequence"
        else:
            sources |= {links.get(item.source, item.source): (item.name, item.kind) for item in inner}
    return sources


def may_be_frames(items: list[RestoreItem]) -> bool:
    is_jpeg = all(item.source.suffix.lower() in (".jpg", ".jpeg") for item in items)
    return len(items) >= (LEAST_JPEG_FRAMES if is_jpeg else LEAST_FRAMES) and all(
        item.kind == "photo" for item in items
    )


def list_served_videos(folders: Folders, folder: Path) -> list[Path]:
    """Return the videos of a folder, links resolved, except those that lead out of the served folders."""
    return [path for path in dict.fromkeys(map(Path.resolve, list_videos(folder))) if folders.serves(path)]


def describe_folder(folders: Folders, words: str) -> dict[str, Any]:
    """Return the path of a folder, its counts of files, and the folders to go to next. Raises OseDiffError."""
    path = folders.readable(words)
    inner = [one for one in sorted(path.iterdir()) if not one.name.startswith(".") and one.suffix != ".osediff"]
    links = [(one.name, one) for one in inner if one.is_dir() and folders.serves(one.resolve())]
    has_parent = path.parent != path and folders.serves(path.parent)
    if not has_parent or path in folders.roots:
        links += [(str(top), top) for top in folders.list_tops() if not top.is_relative_to(path)]
    return {
        "path": str(path),
        "parent": str(path.parent) if has_parent else None,
        "folders": [(label, str(one)) for label, one in links],
        "videos": len(list_served_videos(folders, path)),
        "images": sum(str(mimetypes.guess_type(one)[0]).startswith("image/") for one in inner),
    }
