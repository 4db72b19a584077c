"""Find training material: folders and lists of images, folders of videos, captions beside them."""

import os
from collections import Counter
from collections.abc import Collection
from pathlib import Path
from typing import NamedTuple

from image_core.errors import RecipeError
from image_core.storage.text import read_text
from osediff_video.files.suffixes import IMAGES, VIDEOS, unreadable
from osediff_video.files.system_files import is_litter
from train.settings.data import DataConfig

RUN_SUFFIX = ".training"
"""Ends the name of the run folder of `finetune`."""

OWN_FOLDERS = (RUN_SUFFIX, ".osediff")
"""They hold comparison pictures and unfinished jobs, which are no training material."""


class Sources(NamedTuple):
    images: list[Path]
    videos: list[Path]


def find_sources(config: DataConfig) -> tuple[Sources, Sources]:
    """Return files for training, and those held out, sorted by path. Raises RecipeError when either would be empty.

    A training image comes as often as the lists name it, and at least once.
    """
    in_folder = list_images(Path(config.folder)) if config.folder else []
    listed = Counter(path for name in config.lists for path in read_list(Path(name)))
    images = sorted({*in_folder, *listed})
    videos = list_videos(Path(config.clips)) if config.clips else []
    low = set(find_low_files(config))  # its folder may lie within the others
    images = [path for path in images if not low or path.absolute() not in low]
    videos = [path for path in videos if not low or path.absolute() not in low]
    if not images and not videos:
        raise RecipeError("no training material: set data.folder, data.lists or data.clips")
    held = images or videos
    count = len(held) - config.holdout
    if count < 1:
        raise RecipeError(f"data.holdout is {config.holdout}, but there are only {len(held)} files; lower it")
    if images:
        repeated = [path for path in images[:count] for _ in range(max(1, listed[path]))]
        return Sources(repeated, videos), Sources(images[count:], [])
    return Sources([], videos[:count]), Sources([], videos[count:])


def find_low_files(config: DataConfig) -> list[Path]:
    """Return the files of `data.low`, with absolute paths. Raises RecipeError when it is set, but has none."""
    if not config.low:
        return []
    low = Path(config.low).absolute()
    return list_files(low, (*IMAGES, *VIDEOS), "images or videos", "data.low")


def list_images(folder: Path) -> list[Path]:
    """List every image file below `folder`, sorted by path. Raises RecipeError when there is none."""
    return list_files(folder, IMAGES, "images", "data.folder")


def list_videos(folder: Path) -> list[Path]:
    """List every video below `folder`, sorted by path. Raises RecipeError when there is none."""
    return list_files(folder, VIDEOS, "videos", "data.clips")


def list_files(folder: Path, suffixes: Collection[str], kind: str, key: str) -> list[Path]:
    visible = list_visible(folder)
    paths = [path for path in visible if path.suffix.lower() in suffixes]
    if not paths:
        problem = "" if folder.is_dir() else ", not even a folder"
        expected = ", ".join(sorted(suffixes))
        raise RecipeError(f"{folder}: no {kind} here{problem} ({expected}){unreadable(visible)}; set {key}")
    return paths


def list_visible(folder: Path) -> list[Path]:
    """List the files below a folder that are not hidden, sorted by path. A file stands for itself."""
    if folder.is_file():
        return [folder]
    paths: list[Path] = []
    for parent, folders, names in os.walk(folder):
        folders[:] = [name for name in folders if not (is_hidden(name) or name.endswith(OWN_FOLDERS))]
        paths += [Path(parent, name) for name in names if not is_hidden(name)]
    return sorted(paths)


def is_hidden(name: str) -> bool:
    return name.startswith(".") or is_litter(name)


def read_list(path: Path) -> list[Path]:
    """Read a text file with one image path a line, relative ones to the file's folder. Raises RecipeError."""
    try:
        lines = [line.strip().strip('"') for line in read_text(path).split("\n")]  # Windows copies paths in quotes
    except (OSError, ValueError) as error:
        raise RecipeError(
            f"{path}: cannot be read as a list of images, one path a line ({error}); name your images with "
            "--set data.folder=IMAGES, or correct data.lists"
        ) from error
    paths = [path.parent / line for line in lines if line]
    if not paths:
        raise RecipeError(f"{path}: lists no images; expected one path a line")
    return paths


def caption(path: Path) -> str:
    """Return the text of the .txt beside an image or video of the same name, else an empty string."""
    for beside in (path.with_suffix(".txt"), path.with_suffix(".TXT")):
        if beside.is_file():
            try:
                return read_text(beside).strip()
            except (OSError, ValueError) as error:
                raise RecipeError(f"{beside}: cannot be read as the text of {path.name} ({error})") from error
    return ""
