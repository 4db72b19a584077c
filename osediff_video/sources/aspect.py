"""Apply `aspect` to a source, and recognize SD frames whose pixels are not square although no tag says so."""

from dataclasses import replace

from osediff_video.options.parsing import AUTO_ASPECT, aspect_ratio, aspect_words
from osediff_video.types import Remark, VideoInfo

SD_FRAMES = frozenset((width, height) for width in (704, 720) for height in (480, 486, 576))
"""The frames of BT.601, as tapes are captured and DVDs are stored; they are shown at 4:3 or 16:9."""


def sd_aspects(info: VideoInfo) -> tuple[str, str] | None:
    """Return the standard and the widescreen aspect ratio of an SD frame, upright; None for another size."""
    width, height = (info.window.width, info.window.height) if info.window else (info.width, info.height)
    is_rotated = info.orientation.transpose
    if ((height, width) if is_rotated else (width, height)) not in SD_FRAMES:
        return None
    return ("3:4", "9:16") if is_rotated else ("4:3", "16:9")


def has_unknown_aspect(info: VideoInfo) -> bool:
    """Return whether nothing tells the shape of a video's pixels. Those of a phone are square."""
    return not (info.has_aspect_tag or info.is_from_phone)


def with_aspect(info: VideoInfo, aspect: str | None) -> VideoInfo:
    """Return the facts of a source that is shown at this aspect ratio. info: of the whole upright frame."""
    if aspect == AUTO_ASPECT:
        usual = sd_aspects(info) if has_unknown_aspect(info) else None
        aspect = usual[0] if usual else None
    if aspect is None:
        return info
    ratio = aspect_ratio(aspect)
    stretch = ratio / (info.view_aspect or info.display_aspect)  # of stereo 3D, players show one view
    view_aspect = ratio if info.view_aspect else None
    pixel = (info.sample_aspect_ratio * stretch).limit_denominator(10_000)
    return replace(info, sample_aspect_ratio=pixel, view_aspect=view_aspect, has_aspect_tag=True)


def aspect_notes(info: VideoInfo, aspect: str | None) -> list[str]:
    """Return what "auto" has made of an SD frame. info: before `with_aspect`."""
    if aspect != AUTO_ASPECT or info.is_from_phone or (usual := sd_aspects(info)) is None:
        return []
    size, (standard, wide) = f"{info.width}x{info.height}", usual
    if not info.has_aspect_tag:
        return [Remark(f"{size} without an aspect ratio tag is taken as {standard}; for widescreen, --aspect {wide}")]
    if info.sample_aspect_ratio == 1:
        shown = aspect_words(info.display_aspect)
        return [f"{size} is tagged as {shown}, which no tape or DVD is; if it looks stretched, add --aspect {standard}"]
    return []
