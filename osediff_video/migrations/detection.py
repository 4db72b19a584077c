"""Recover the deinterlacing and the crop of jobs up to 0.5.0, which had other detectors and stored neither."""

from collections.abc import Mapping
from dataclasses import asdict
from fractions import Fraction
from functools import lru_cache
from pathlib import Path
from typing import Any

from osediff_video.media.deinterlace import Deinterlacer
from osediff_video.media.probe import probe
from osediff_video.media.reading.bars import find_bars, sample_frames
from osediff_video.media.reading.reader import VideoSource
from osediff_video.options.parsing import AUTO_CROP
from osediff_video.options.video import VideoOptions
from osediff_video.sources.animation import is_animation
from osediff_video.sources.cropping import sampled_images
from osediff_video.sources.detected import Detected
from osediff_video.sources.interlacing import detect_fields, may_be_interlaced
from osediff_video.sources.open import open_source
from osediff_video.types import Crop, VideoInfo, Window


def recover_detected(settings: Mapping[str, Any], source: Path) -> dict[str, Any] | None:
    """Return a job's `Detected` as it is stored; None where today's detectors made the job. Raises MediaError."""
    if settings.get("detection", 1) > 1:
        return detect_again(settings, source) if settings.get("start_s") else None  # a trim keeps its first frame
    deinterlacer = None
    if source.is_file() and not is_animation(source):
        deinterlacer = recover_deinterlacer(settings, probe(source, samples_size=False))
    window = None
    if settings.get("crop") == AUTO_CROP:
        options = VideoOptions(deinterlace="off", allow_damaged=True, **read_part(settings))
        changed_ns = source.stat().st_mtime_ns if source.exists() else 0  # it may be a pattern of frames
        window = recover_window(source, changed_ns, options)
    return asdict(Detected(deinterlacer, window))


def detect_again(settings: Mapping[str, Any], source: Path) -> dict[str, Any]:
    opened, _ = open_source(source, VideoOptions(crop=settings.get("crop"), allow_damaged=True, **read_part(settings)))
    return asdict(Detected(getattr(opened, "deinterlace", None), opened.info.window, samples_size=True))


def read_part(settings: Mapping[str, Any]) -> dict[str, Any]:
    part = {name: settings[name] for name in ("size", "start_s", "end_s", "fps")}
    return part | {name: Fraction(part[name]) for name in ("start_s", "end_s", "fps") if part[name] is not None}


def recover_deinterlacer(settings: Mapping[str, Any], info: VideoInfo) -> Deinterlacer | None:
    """Return what `--deinterlace auto` had chosen."""
    if settings["deinterlace"] == "auto":  # up to 0.2.0: single rate, where the file is flagged as interlaced
        return Deinterlacer("frames") if info.interlaced and may_be_interlaced(info) else None
    finer = round(info.time_base / Fraction(settings["time_base"]))  # each kind of deinterlacer has its own time base
    if settings["deinterlace"] != "found" or finer not in (2, 4):
        return None
    first = detect_fields(info, info.path.stat().st_mtime_ns, False).first
    if finer == 2:
        return Deinterlacer("fields", first, adapts=True)
    return Deinterlacer("film", first, repeats=Fraction(settings["rate"]) < info.frame_rate)


@lru_cache(8)  # a job's record is read several times before the result is stored
def recover_window(path: Path, changed_ns: int, options: VideoOptions) -> Window | None:  # noqa: ARG001 - a key
    """Return what `--crop auto` had kept: it took no care of data lines, or of text in the bars."""
    source, _ = open_source(path, options)
    samples = sample_frames(source.info, quick=False) if isinstance(source, VideoSource) else sampled_images(source)
    margins = find_bars(samples, is_plain=True)
    return None if margins == Crop() else Window(source.info.width, source.info.height, margins, of_bars=True)
