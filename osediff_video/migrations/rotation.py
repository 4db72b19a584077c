"""Rotate the segments that `--keep-rotation` left sideways up to 0.9.0, in jobs whose output has no rotation tag."""

import shutil
from collections.abc import Mapping
from dataclasses import fields, replace
from fractions import Fraction
from pathlib import Path
from typing import Any

from image_core.reporting.activity import doing
from image_core.storage.files import sync_folder
from osediff_video.files.suffixes import HOLD_ROTATION, ending
from osediff_video.media.probe import probe
from osediff_video.media.writing.encoder import EncoderPlan
from osediff_video.media.writing.reencode import encode
from osediff_video.media.writing.segment import load_segments
from osediff_video.media.writing.tags import encoded_siting
from osediff_video.sources.animation import is_animation
from osediff_video.types import UPRIGHT, ColorTags, VideoInfo


def find_unrotated(settings: Mapping[str, Any], source: Path, target: Path) -> VideoInfo | None:
    """Return the facts of the source if the job's segments lack its rotation. Raises MediaError."""
    if not settings.get("keep_rotation") or ending(target) in HOLD_ROTATION:
        return None
    if not source.is_file() or is_animation(source):
        return None
    info = probe(source)
    return None if info.orientation == UPRIGHT else info


def rotate_settings(settings: Mapping[str, Any], source: VideoInfo) -> dict[str, Any]:
    """Return the settings of the same job with upright frames."""
    rotated = {**settings, "keep_rotation": False}
    if source.orientation.transpose:
        rotated["width"] = settings["height"]
        rotated["height"] = settings["width"]
        rotated["sample_aspect_ratio"] = str(1 / Fraction(settings["sample_aspect_ratio"]))
    return rotated


@doing("rotating the finished segments")
def rotate_segments(folder: Path, settings: Mapping[str, Any], source: VideoInfo) -> None:
    """Replace the finished segments by upright ones. settings: from `rotate_settings`.

    No segment is replaced before all are encoded. A rename marks that moment, so that a call after a kill rotates none
    of them twice. Raises OSError, MediaError or OutputError.
    """
    unfinished = folder / "result.rotating"
    finished = folder / "result.rotated"
    if not finished.exists():
        shutil.rmtree(unfinished, ignore_errors=True)
        unfinished.mkdir()
        encoder = build_encoder(settings, source)
        for segment in reversed(load_segments(folder)):  # `encode` writes each as number 0, so that one comes last
            upright = encode([segment], folder, encoder, unfinished, lambda _: None, source.orientation)
            upright.file(unfinished).with_suffix(".json").unlink()
            upright.file(unfinished).replace(segment.file(unfinished))
            replace(segment, order=upright.order, bytes=upright.bytes, sha256=upright.sha256).save(unfinished)
        unfinished.rename(finished)
        sync_folder(folder)
    for path in sorted(finished.glob("[0-9]*")):
        path.replace(folder / path.name)
    sync_folder(folder)


def build_encoder(settings: Mapping[str, Any], source: VideoInfo) -> EncoderPlan:
    """Return the job's own encoder, so that the rotated segments share their header with the remaining ones."""
    values = {field.name: settings[field.name] for field in fields(EncoderPlan) if field.name in settings}
    values |= {name: Fraction(settings[name]) for name in ("rate", "time_base", "sample_aspect_ratio")}
    values["options"] = tuple((name, value) for name, value in settings["options"])
    values["color"] = ColorTags(**settings["color"])
    return EncoderPlan(**values, siting=encoded_siting(source, settings["codec"]))
