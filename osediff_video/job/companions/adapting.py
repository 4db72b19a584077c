"""Adapt a companion to the result: the times of subtitles and audio, and the geometry of subtitles and XMP."""

import io
import tempfile
from dataclasses import asdict, dataclass
from fractions import Fraction
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np
from PIL import Image, UnidentifiedImageError

from image_core.storage.reading import open_input, read_input
from osediff_video.files.suffixes import is_photo
from osediff_video.job.companions.finding import AUDIO, TIMED
from osediff_video.job.result_record import ResultRecord
from osediff_video.media.cut import WHOLE, Cut
from osediff_video.media.probe import probe
from osediff_video.media.subtitle_files import CUES, retime_subtitles
from osediff_video.media.writing.side_files import rewrite_file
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
from osediff_video.migrations.companions import recover_cut
from osediff_video.options.video import VideoOptions
from osediff_video.sources.animation import AnimationSource, is_animation
from osediff_video.types import UPRIGHT, Crop, Orientation, Window
from osediff_video.types.geometry import ROTATIONS

VOBSUB = b"\0\0\1\xba"
"""Begins a .sub of images, whose times are in its .idx."""

THUMBNAIL = ".thm"

PICTURE_SUBTITLES = ".sup", ".mks"


class Change(NamedTuple):
    """Describe what became of a picture. turn: applied to its pixels. before, after: upright width and height."""

    turn: Orientation
    before: tuple[int, int]
    after: tuple[int, int]


@dataclass(frozen=True)
class Shape:
    """Describe which part of its source a result shows, and how.

    window: of a video. rotate: degrees by which the pixels were turned.
    """

    cut: Cut = WHOLE
    window: Window | None = None
    is_cropped: bool = False
    rotate: str | None = None

    @property
    def hides_picture(self) -> bool:
        """Return whether a crop has removed more than bars."""
        return self.is_cropped and not (self.window and self.window.of_bars)

    def to_json(self) -> dict[str, Any]:
        times = {name: None if time is None else str(time) for name, time in asdict(self.cut).items()}
        return asdict(self) | {"cut": times}

    def suits(self, companion: Path, earlier: Shape) -> bool:
        """Return whether a companion of a result with another shape is valid for this one."""
        suffix = companion.suffix.lower()
        has_times = self.cut == earlier.cut or not (self.cut.changes_times or earlier.cut.changes_times)
        has_places = suffix not in PICTURE_SUBTITLES or self.window == earlier.window
        return has_times and has_places and suffix not in (".xmp", THUMBNAIL)  # XMP depends on the size too


class Adaptation(NamedTuple):
    """Hold what companions are adapted to. result: under its present name. scratch: a folder for the adapted files."""

    source: Path
    result: Path
    shape: Shape
    scratch: Path
    is_strict: bool = False


def recall_shape(record: ResultRecord, source: Path, options: VideoOptions | None = None) -> Shape:
    """Return the shape of a recorded result. options: count for an image whose record lacks them. Raises MediaError."""
    if stored := record.shape:
        cut = Cut(**{name: time and Fraction(time) for name, time in stored["cut"].items()})
        window = stored["window"] and Window(**stored["window"] | {"margins": Crop(**stored["window"]["margins"])})
        return Shape(cut, window, stored["is_cropped"], stored["rotate"])
    settings = vars(options or VideoOptions()) | (record.restored.settings if record.restored else {})
    cut, window = WHOLE, None
    if isinstance(record.settings, dict):
        settings = record.settings["settings"]
        cut, window = recover_cut(settings, source)
    rotate = None if settings.get("keep_rotation") else VideoOptions(rotate=settings.get("rotate")).rotate
    return Shape(cut, window, bool(settings.get("crop")), rotate)


def name_adapted(name: str, cut: Cut) -> str:
    """Return the name of what `adapt` makes: audio with other times is in Matroska."""
    return str(Path(name).with_suffix(".mka")) if cut.changes_times and name.lower().endswith(AUDIO) else name


def adapt(companion: Path, adaptation: Adaptation) -> Path | None:
    """Return the companion, a new file that suits the result, or None if the cut holds nothing of it.

    Raises OSError, ValueError or OseDiffError.
    """
    source, result, shape, scratch, _ = adaptation
    cut = shape.cut.since(shape.cut.zero_s)
    suffix = companion.suffix.lower()
    with open_input(companion) as file:
        head = file.read(len(VOBSUB))
    if suffix == THUMBNAIL and shape.hides_picture:
        return blank_thumbnail(read_input(companion), Path(tempfile.mkdtemp(dir=scratch), "adapted"))
    has_geometry = suffix == ".xmp" and result.is_file()
    has_other_times = suffix in TIMED and cut.changes_times and head != VOBSUB
    has_other_places = suffix in PICTURE_SUBTITLES and shape.window is not None
    counts_frames = suffix == ".sub" and b"{" in head and result.is_file()  # MicroDVD
    has_other_rate = counts_frames and probe(result).frame_rate != probe(source).frame_rate
    if not (has_geometry or has_other_times or has_other_places or has_other_rate):
        return companion
    folder = Path(tempfile.mkdtemp(dir=scratch))
    if has_geometry:
        data = adapt_xmp(read_input(companion), measure_change(source, result), shape)
    elif suffix in CUES:
        data = retime_subtitles(read_input(companion), suffix, cut, source)
    else:
        return rewrite_file(companion, cut, shape.window, folder)
    (folder / "adapted").write_bytes(data)
    return folder / "adapted" if data else None


def blank_thumbnail(data: bytes, target: Path) -> Path:
    """Write a black JPEG with the EXIF of a camera's thumbnail, which holds the video's date. Raises ValueError."""
    from osediff_video.images.whole_picture import remove_previews

    try:
        exif = Image.open(io.BytesIO(data)).info.get("exif")
    except UnidentifiedImageError as error:
        raise ValueError("it may show what the crop removes") from error
    Image.new("L", (16, 16)).save(target, "JPEG", exif=remove_previews(exif)[0] if exif else b"")
    return target


def describe_limit(companion: Path, adaptation: Adaptation) -> list[str]:
    """Return a note on what a crop takes from a companion, or leaves as it is."""
    suffix = companion.suffix.lower()
    shape = adaptation.shape
    if suffix == ".idx" and shape.window:
        return [f"the pictures of {companion.name} do not follow the crop; those in a .mks file would"]
    is_thumbnail = suffix == THUMBNAIL and shape.hides_picture
    if is_thumbnail or (suffix == ".xmp" and shape.is_cropped and has_pictures(read_input(companion))):
        return [f"the copy of {companion.name} lacks its picture, which may show what the crop removes"]
    return []


def has_pictures(xmp: bytes) -> bool:
    return len(remove_pictures(xmp)) < len(xmp)


def measure_change(source: Path, target: Path) -> Change:
    from osediff_video.images.geometry import read_geometry

    if is_photo(target):
        turn, before = read_geometry(source)
        return Change(turn, before, read_geometry(target)[1])
    result = probe(target)
    old = AnimationSource(source).info if is_animation(source) else probe(source)
    is_turned = result.orientation == UPRIGHT  # not with --keep-rotation
    return Change(old.orientation if is_turned else UPRIGHT, (old.width, old.height), (result.width, result.height))


@in_any_encoding
def adapt_xmp(data: bytes, change: Change, shape: Shape) -> bytes:
    """Return an XMP sidecar for the upright, upscaled picture."""
    turn, before, after = change
    stated = read_orientation(data)
    xmp = turn_xmp(data, turn, before[::-1] if turn.transpose else before)
    if stated in ORIENTATIONS:
        xmp = set_orientation(xmp, subtract_turn(ORIENTATIONS[stated], turn))
    if shape.rotate:
        xmp = turn_xmp(xmp, ROTATIONS[shape.rotate], before)
        before = before[::-1] if ROTATIONS[shape.rotate].transpose else before
    if shape.is_cropped:  # these describe the whole picture
        for remove in (remove_regions, remove_panorama, remove_editor_crop, remove_pictures):
            xmp = remove(xmp)
    return resize_xmp(xmp, after, (after[0] / before[0], after[1] / before[1]))


def subtract_turn(stated: Orientation, applied: Orientation) -> int:
    """Return the orientation tag that is left to apply: a rotation that only the sidecar knows stays in it."""
    corners = np.arange(4).reshape(2, 2)
    fitting = (value for value, rest in ORIENTATIONS.items() if np.array_equal(rest(applied(corners)), stated(corners)))
    return next(fitting, 1)
