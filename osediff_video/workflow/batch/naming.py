"""Give each source a result of its own where usual names clash. Imports only the standard library."""

from collections import Counter
from collections.abc import Callable, Sequence
from pathlib import Path

from osediff_video.files.folder_index import index_folder
from osediff_video.files.target import fold_name
from osediff_video.sources.kinds import kind_of

Pair = tuple[Path, Path]
"""A source and its target."""


def add_source_suffix(source: Path, target: Path) -> Path:
    """Return the target with the source's suffix in its name: a.avi_x4.mkv, or a.avi.mp4."""
    return target.with_name(target.name.replace(source.stem, source.name, 1))


def separate_targets(pairs: Sequence[Pair]) -> list[Pair]:
    """Return the pairs with the source's suffix in the names that would be one file."""
    counts = Counter(fold_name(target) for _, target in pairs)
    return [
        (source, add_source_suffix(source, target) if counts[fold_name(target)] > 1 else target)
        for source, target in pairs
    ]


def has_namesake(source: Path, name_result: Callable[[Path], str]) -> bool:
    """Return whether a video or image beside the source would get the same name, as IMG_1.jpg and img_1.png do."""
    beside = (path for path in index_folder(source.parent).list_beginning(f"{source.stem}.") if path != source)
    name = fold_name(name_result(source))
    return any(fold_name(name_result(path)) == name and kind_of(path) in ("video", "image") for path in beside)
