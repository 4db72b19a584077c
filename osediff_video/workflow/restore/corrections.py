"""Tell which options stay with a file when its result is made again, and fit them to a new rotation."""

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from osediff_video.job.result_record import Restored
from osediff_video.options.parsing import AUTO_ASPECT, aspect_ratio, aspect_words, parse_crop
from osediff_video.options.video import VideoOptions
from osediff_video.sources.image_size import read_image_size
from osediff_video.sources.open import open_source
from osediff_video.types.geometry import ROTATIONS, Crop, Window
from osediff_video.workflow.inspect.film.advice import ADVICE
from osediff_video.workflow.restore.redo import read_flag
from osediff_video.workflow.restore.settings import MODEL, MODEL_FLAG, SPECS, Settings
from osediff_video.workflow.restore.suggestions import CARTOON_MODEL

FRAMING = ("rotate", "crop", "aspect")
COLOR = (
    "brightness", "white_balance", "tint", "saturation", "restore_color", "force_color", "input_matrix", "input_range",
)  # fmt: skip
KEPT = (*FRAMING, *COLOR, *ADVICE, "interpolate", "faces")
"""The options that answer what is wrong with one source, unlike those of the result's size, look and format."""


def select_corrections(chosen: Mapping[str, Any], is_photo: bool) -> dict[str, Any]:
    """Return those of the user's options that stay with a file. chosen: as in `Settings`."""
    kept = {name: value for name, value in chosen.items() if name in KEPT and (SPECS[name].images or not is_photo)}
    if isinstance(faces := kept.get("faces"), str) and faces not in SPECS["faces"].choices:
        del kept["faces"]  # a record holds no paths
    if chosen.get(MODEL) == CARTOON_MODEL and not is_photo:
        kept[MODEL] = CARTOON_MODEL
    return kept


def recall_corrections(record: Restored, is_photo: bool) -> dict[str, Any]:
    """Return the options that stay with a result. Up to 0.13.0, its record lists only those that were suggested."""
    flags = set(map(read_flag, record.options or ()))
    given = {name: value for name, value in record.settings.items() if name in SPECS and SPECS[name].flag in flags}
    if MODEL_FLAG in flags:
        given[MODEL] = record.model_name
    return select_corrections(given | record.corrections, is_photo)


def turn_corrections(corrections: dict[str, Any], asked: Settings, source: Path, is_photo: bool) -> dict[str, Any]:
    """Return the corrections with a crop and an aspect ratio that mean the same under the asked rotation.

    Raises OseDiffError.
    """
    before = VideoOptions(rotate=corrections.get("rotate")).rotate
    if not asked.names("rotate") or asked.video.rotate == before:
        return corrections
    back = int(before or 0) - int(asked.video.rotate or 0)
    undoing = ROTATIONS[VideoOptions(rotate=back % 360).rotate]
    turned = dict(corrections)
    if undoing.transpose and corrections.get("aspect") not in (None, AUTO_ASPECT):
        turned["aspect"] = aspect_words(1 / aspect_ratio(corrections["aspect"]))
    if corrections.get("crop") not in (None, "auto"):
        height, width = read_upright_size(source, is_photo)
        if ROTATIONS[before].transpose:
            height, width = width, height
        left, top, wide, high = parse_crop(corrections["crop"])
        margins = Crop(left, top, width - left - wide, height - top - high).before(undoing)
        size = (height, width) if undoing.transpose else (width, height)
        turned["crop"] = str(Window(*size, margins))
    return turned


def read_upright_size(source: Path, is_photo: bool) -> tuple[int, int]:
    if is_photo:
        return read_image_size(source)
    info = open_source(source, VideoOptions(deinterlace="off"))[0].info
    return info.height, info.width
