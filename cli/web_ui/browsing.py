"""List the served folders, and find the sources that a path stands for."""

from pathlib import Path
from typing import Any

from cli.web_ui.folders import Folders
from osediff_video import MediaError, list_videos, read_frame


def open_path(folders: Folders, words: str) -> dict[str, Any]:
    """Return a source or the videos of a folder as `files`; the other keys repeat the first. Raises OseDiffError."""
    path = folders.readable(words)
    videos = list_served_videos(folders, path) if path.is_dir() else []  # each is read when it is selected
    if path.is_dir() and not any(one.is_file() and not one.name.startswith(".") for one in path.iterdir()):
        raise MediaError(f"{path}: has no videos or images; subfolders are not searched")
    if not videos:
        read_frame(path)
    files = [{"source": str(one), "label": one.name} for one in videos or [path]]
    return {**files[0], "files": files}


def list_served_videos(folders: Folders, folder: Path) -> list[Path]:
    """Return the videos of a folder, links resolved, except those that lead out of the served folders."""
    return [path for path in dict.fromkeys(map(Path.resolve, list_videos(folder))) if folders.serves(path)]


def describe_folder(folders: Folders, words: str) -> dict[str, Any]:
    """Return the path of a folder, its number of videos, and the folders to go to next. Raises OseDiffError."""
    path = folders.readable(words)
    inner = [one for one in sorted(path.iterdir()) if not one.name.startswith(".") and one.suffix != ".osediff"]
    links = [(one.name, one) for one in inner if one.is_dir() and folders.serves(one.resolve())]
    has_parent = path.parent != path and folders.serves(path.parent)
    if not has_parent:
        tops = dict.fromkeys((*folders.roots, folders.output))
        links += [(str(top), top) for top in tops if not top.is_relative_to(path)]
    return {
        "path": str(path),
        "parent": str(path.parent) if has_parent else None,
        "folders": [(label, str(one)) for label, one in links],
        "videos": len(list_served_videos(folders, path)),
    }
