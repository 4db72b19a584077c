"""Locate the crop in the whole upright frame, which is what a browser shows of a source."""

from pathlib import Path
from typing import Any, cast

from osediff_video import VideoOptions, VideoPlan, probe


def geometry_of(plan: VideoPlan, folder: Path) -> dict[str, Any]:
    """Return the size of the frame, the crop in its pixels, and the size at which it matches the output.

    folder: any writable one. Raises OseDiffError.
    """
    upright = upright_plan(plan.path, plan.options, folder) if plan.options.keep_rotation else plan
    frame, crop = frame_and_crop(upright)
    shown = [float(plan.width * plan.encoder.sample_aspect_ratio), plan.height]
    if plan.options.keep_rotation and upright.info.orientation.transpose:
        shown.reverse()
    size = [round(side * whole / kept) for side, whole, kept in zip(shown, frame, crop[2:], strict=True)]
    return {"frame": frame, "crop": crop, "display_size": size}


def kept_part(source: Path, video: VideoOptions, folder: Path) -> list[float] | None:
    """Return left, top, width and height of the crop as shares of the frame; None without one. Raises OseDiffError."""
    if video.crop is None:
        return None
    frame, crop = frame_and_crop(upright_plan(source, video, folder))
    return [length / whole for length, whole in zip(crop, frame * 2, strict=True)]


def upright_plan(source: Path, video: VideoOptions, folder: Path) -> VideoPlan:
    """Plan the rotation and the crop alone; nothing is written."""
    plain = VideoOptions(rotate=video.rotate, crop=video.crop, deinterlace="off")
    return cast(VideoPlan, probe(source, folder / "unwritten.mkv", scale=1, video=plain))


def frame_and_crop(plan: VideoPlan) -> tuple[list[int], list[int]]:
    """Return width and height of the frame, and left, top, width and height of the crop."""
    info, window = plan.info, plan.info.window
    if window is None:
        return [info.width, info.height], [0, 0, info.width, info.height]
    return [window.width, window.height], [window.margins.left, window.margins.top, *window.size]
