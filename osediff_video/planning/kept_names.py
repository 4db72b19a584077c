"""Name the frames of a result after those of its source: `--keep-names`."""

from dataclasses import replace
from pathlib import Path

from osediff_video.files.suffixes import FRAME_NAMES, FRAME_SUFFIXES, PIPE, is_media, split_pattern
from osediff_video.planning.order import Order
from osediff_video.sources.folder import is_sequence, list_frames


def keeps_names(order: Order) -> bool:
    """Return whether names are to be kept, and both the source and the result are image sequences."""
    folder, pattern = split_pattern(order.target)
    writes_frames = bool(pattern or order.encoding.frames) or not (folder == PIPE or is_media(folder))
    return order.options.keep_names and is_sequence(order.source) and writes_frames


def resolve_frame_names(order: Order) -> tuple[Order, list[str]]:
    """Return the order with a folder as its target, and the name for each frame of the source if names are kept.

    The frames' pattern moves to the encoding. With kept names it gives only the format. Raises MediaError.
    """
    folder, pattern = split_pattern(order.target)
    pattern = pattern or order.encoding.frames
    kept = []
    if keeps_names(order):
        paths = list_frames(order.source)
        if pattern is None and paths[0].suffix.lower() in FRAME_SUFFIXES:
            pattern = Path(FRAME_NAMES).stem + paths[0].suffix.lower()
        suffix = Path(pattern or FRAME_NAMES).suffix
        kept = [path.name if path.suffix.lower() == suffix.lower() else path.stem + suffix for path in paths]
    return replace(order, target=folder, encoding=replace(order.encoding, frames=pattern)), kept
