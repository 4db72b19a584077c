"""Locate the crop in the whole upright frame, which is what a browser shows of a source."""

from pathlib import Path
from typing import Any, cast

from osediff_video import ImagePlan, VideoOptions, VideoPlan, probe
from osediff_video.sources.image_size import read_framing
from osediff_video.types import Window

FrameAndCrop = tuple[list[int], list[int]]
"""Width and height of the frame, and left, top, width and height of the crop."""


def geometry_of(plan: VideoPlan | ImagePlan, video: VideoOptions, folder: Path) -> dict[str, Any]:
    """Return the size of the frame, the crop in its pixels, and the size at which it matches the output.

    folder: any writable one. Raises OseDiffError.
    """
    shown: list[float] = [plan.width, plan.height]
    if isinstance(plan, ImagePlan):
        frame, crop = measure_image(plan.source, video) if video.crop else locate_window(plan.source_size, None)
    else:
        upright = upright_plan(plan.path, plan.options, folder) if plan.options.keep_rotation else plan
        frame, crop = measure_video(upright)
        shown[0] = float(plan.width * plan.encoder.sample_aspect_ratio)
        if plan.options.keep_rotation and upright.info.orientation.transpose:
            shown.reverse()
    size = [round(side * whole / kept) for side, whole, kept in zip(shown, frame, crop[2:], strict=True)]
    return {"frame": frame, "crop": crop, "display_size": size}


def kept_part(source: Path, video: VideoOptions, folder: Path, is_image: bool) -> list[float] | None:
    """Return left, top, width and height of the crop as shares of the frame; None without one. Raises OseDiffError."""
    if video.crop is None:
        return None
    frame, crop = measure_image(source, video) if is_image else measure_video(upright_plan(source, video, folder))
    return [length / whole for length, whole in zip(crop, frame * 2, strict=True)]


def upright_plan(source: Path, video: VideoOptions, folder: Path) -> VideoPlan:
    """Plan the rotation and the crop alone; nothing is written."""
    plain = VideoOptions(rotate=video.rotate, crop=video.crop, deinterlace="off")
    return cast(VideoPlan, probe(source, folder / "unwritten.mkv", scale=1, video=plain))


def measure_video(plan: VideoPlan) -> FrameAndCrop:
    return locate_window((plan.info.height, plan.info.width), plan.info.window)


def measure_image(source: Path, video: VideoOptions) -> FrameAndCrop:
    return locate_window(*read_framing(source, video))


def locate_window(size: tuple[int, int], window: Window | None) -> FrameAndCrop:
    """Return the frame and the crop of a window. size: height and width of a frame without one."""
    if window is None:
        height, width = size
        return [width, height], [0, 0, width, height]
    return [window.width, window.height], [window.margins.left, window.margins.top, *window.size]
