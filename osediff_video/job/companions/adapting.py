"""Adapt a companion to the result: the times of subtitles and audio, and the geometry in XMP."""

import tempfile
from pathlib import Path
from typing import NamedTuple

import numpy as np

from image_core.storage.reading import open_input, read_input
from osediff_video.files.suffixes import is_photo
from osediff_video.images.geometry import read_geometry
from osediff_video.job.companions.finding import AUDIO, TIMED
from osediff_video.media.cut import Cut
from osediff_video.media.probe import probe
from osediff_video.media.subtitle_files import CUES, retime_subtitles
from osediff_video.media.writing.side_files import retime_file
from osediff_video.metadata.xmp import in_any_encoding
from osediff_video.metadata.xmp_geometry import (
    ORIENTATIONS,
    read_orientation,
    remove_editor_crop,
    remove_panorama,
    remove_regions,
    resize_xmp,
    set_orientation,
    turn_xmp,
)
from osediff_video.metadata.xmp_pictures import remove_pictures
from osediff_video.options.video import VideoOptions
from osediff_video.sources.animation import AnimationSource, is_animation
from osediff_video.types import UPRIGHT, Orientation
from osediff_video.types.geometry import ROTATIONS

VOBSUB = b"\0\0\1\xba"
"""Begins a .sub of images, whose times are in its .idx."""


class Change(NamedTuple):
    """Describe what became of a picture. turn: applied to its pixels. before, after: upright width and height."""

    turn: Orientation
    before: tuple[int, int]
    after: tuple[int, int]


def name_adapted(name: str, cut: Cut) -> str:
    """Return the name of what `adapt` makes: audio with other times is in Matroska."""
    return str(Path(name).with_suffix(".mka")) if cut.changes_times and name.lower().endswith(AUDIO) else name


def adapt(companion: Path, source: Path, result: Path, cut: Cut, options: VideoOptions, scratch: Path) -> Path | None:
    """Return the companion, a file in `scratch` that suits the result, or None if the cut holds nothing of it.

    Raises OSError, ValueError or OseDiffError.
    """
    suffix = companion.suffix.lower()
    with open_input(companion) as file:
        head = file.read(len(VOBSUB))
    has_geometry = suffix == ".xmp" and result.is_file()
    has_other_times = suffix in TIMED and cut.changes_times and head != VOBSUB
    counts_frames = suffix == ".sub" and b"{" in head and result.is_file()  # MicroDVD
    has_other_rate = counts_frames and probe(result).frame_rate != probe(source).frame_rate
    if not (has_geometry or has_other_times or has_other_rate):
        return companion
    folder = Path(tempfile.mkdtemp(dir=scratch))
    if has_geometry:
        data = adapt_xmp(read_input(companion), measure_change(source, result), options)
    elif suffix in CUES:
        data = retime_subtitles(read_input(companion), suffix, cut, source)
    else:
        return retime_file(companion, cut, folder)
    (folder / "adapted").write_bytes(data)
    return folder / "adapted" if data else None


def measure_change(source: Path, target: Path) -> Change:
    if is_photo(target):
        turn, before = read_geometry(source)
        return Change(turn, before, read_geometry(target)[1])
    result = probe(target)
    old = AnimationSource(source).info if is_animation(source) else probe(source)
    is_turned = result.orientation == UPRIGHT  # not with --keep-rotation
    return Change(old.orientation if is_turned else UPRIGHT, (old.width, old.height), (result.width, result.height))


@in_any_encoding
def adapt_xmp(data: bytes, change: Change, options: VideoOptions) -> bytes:
    """Return an XMP sidecar for the upright, upscaled picture."""
    turn, before, after = change
    stated = read_orientation(data)
    xmp = turn_xmp(data, turn, before[::-1] if turn.transpose else before)
    if stated in ORIENTATIONS:
        xmp = set_orientation(xmp, subtract_turn(ORIENTATIONS[stated], turn))
    if options.rotate and not options.keep_rotation:
        xmp = turn_xmp(xmp, ROTATIONS[options.rotate], before)
        before = before[::-1] if ROTATIONS[options.rotate].transpose else before
    if options.crop:  # these describe the whole picture
        for remove in (remove_regions, remove_panorama, remove_editor_crop, remove_pictures):
            xmp = remove(xmp)
    return resize_xmp(xmp, after, (after[0] / before[0], after[1] / before[1]))


def subtract_turn(stated: Orientation, applied: Orientation) -> int:
    """Return the orientation tag that is left to apply: a rotation that only the sidecar knows stays in it."""
    corners = np.arange(4).reshape(2, 2)
    fitting = (value for value, rest in ORIENTATIONS.items() if np.array_equal(rest(applied(corners)), stated(corners)))
    return next(fitting, 1)
