"""Choose the names and the format of the frames of a result. A sequence keeps those of its source by default."""

from dataclasses import replace
from pathlib import Path
from typing import NamedTuple

from image_core.storage.reading import read_input
from osediff_video.files.suffixes import (
    CINEMA_IMAGES,
    FRAME_NAMES,
    FRAME_SUFFIXES,
    PIPE,
    frame_name,
    is_media,
    split_pattern,
)
from osediff_video.planning.order import Order
from osediff_video.sources.frame_list import is_sequence, list_frames


class FrameNames(NamedTuple):
    """Hold how the frames of a result are named.

    pattern: for frames that are numbered from 1; its suffix is the format. None if the result is no sequence.
    kept: the name for each frame in the source's folder; empty if they are numbered from 1.
    of_source: the source's names, which an earlier result may have.
    """

    pattern: str | None = None
    kept: tuple[str, ...] = ()
    of_source: tuple[str, ...] = ()

    @property
    def suffix(self) -> str | None:
        return self.pattern and Path(self.pattern).suffix.lower()

    @property
    def replaceable(self) -> tuple[str, ...]:
        return *self.kept, *self.of_source


def resolve_frame_names(order: Order) -> tuple[Order, FrameNames]:
    """Return the order with a folder as its target and the user's pattern in its encoding, and the names.

    Raises MediaError.
    """
    folder, asked = split_pattern(order.target)
    asked = asked or order.encoding.frames
    order = replace(order, target=folder, encoding=replace(order.encoding, frames=asked))
    if not (is_sequence(order.source) and (asked or not (folder == PIPE or is_media(folder)))):
        return order, FrameNames(asked)
    from osediff_video.sources.frame_order import number_frames

    paths = list_frames(order.source)
    keep_names = order.options.keep_names
    pattern = asked or Path(FRAME_NAMES).stem + choose_format(paths[0], keep_names)
    suffix = Path(pattern).suffix
    own = tuple(path.name if path.suffix.lower() == suffix.lower() else path.stem + suffix for path in paths)
    if keep_names is False:
        return order, FrameNames(pattern, (), own)
    if asked and not keep_names:
        return order, FrameNames(pattern, tuple(frame_name(asked, number) for number in number_frames(paths)), own)
    return order, FrameNames(pattern, own, own)


def choose_format(first: Path, keep_names: bool | None) -> str:
    """Return the suffix for the results of such frames."""
    from osediff_video.images.metadata import JPEG
    from osediff_video.images.sampling import is_lossless_webp

    suffix = first.suffix.lower()
    if suffix not in (CINEMA_IMAGES if keep_names is False else FRAME_SUFFIXES):
        return ".png"
    is_lossy = suffix in JPEG or (suffix == ".webp" and not is_lossless_webp(read_input(first)))
    return ".png" if is_lossy and not keep_names else suffix
