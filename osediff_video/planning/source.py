"""Refuse options that would misread a source. It is read only if such an option is given."""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from image_core.errors import ImageError, MediaError, OseDiffError
from image_core.options.upscale import UpscaleOptions
from image_core.storage.reading import open_input
from osediff_video.files.suffixes import HOLD_ROTATION
from osediff_video.options.video import VideoOptions
from osediff_video.planning.kept_names import resolve_frame_names
from osediff_video.planning.order import Order
from osediff_video.shots.shot_list import read_shot_list
from osediff_video.sources.frame_list import is_sequence, list_frames
from osediff_video.sources.open import open_source
from osediff_video.types import UPRIGHT, ColorTags

ALWAYS_SDR = (b"\xff\xd8", b"II", b"MM")
"""How JPEG and TIFF begin. A folder of them is planned without decoding."""
FOR_SDR_ONLY = ("faces", "restore_color", "brightness", "white_balance", "tint", "saturation")
FOR_SDR = "{source}: {flag} is for SDR pictures, and this is HDR; leave it out"


def find_sdr_flag(options: UpscaleOptions, video: VideoOptions | None) -> str | None:
    """Return a given option that is made for SDR, also one of a scene. Raises as `read_shot_list`."""
    shots = read_shot_list(Path(video.shots)) if video and video.shots else ()
    for values in (vars(options), *(shot.given for shot in shots)):
        for name in FOR_SDR_ONLY:
            if name in values and values[name] != getattr(UpscaleOptions, name):
                return f"--{name.replace('_', '-')}"
    return None


def refuse_hdr(name: str, color: ColorTags, options: UpscaleOptions, video: VideoOptions | None) -> None:
    """Raise MediaError for HDR frames in memory with an option that is made for SDR."""
    if color.is_hdr and (flag := find_sdr_flag(options, video)):
        raise MediaError(FOR_SDR.format(source=name, flag=flag))


def judge_source(
    source: Path, target: Path | None, options: UpscaleOptions, video: VideoOptions | None
) -> Iterator[OseDiffError]:
    """Yield the refusals that depend on a source. The arguments are those of `resolve_job`."""
    if (flag := find_sdr_flag(options, video)) is None:
        return
    with suppress(OseDiffError, OSError):  # planning reports an unreadable source
        if video is None:
            if is_hdr_image(source):
                yield ImageError(FOR_SDR.format(source=source, flag=flag))
            return
        info = open_source(source, replace(video, deinterlace="off", crop=None, keep_rotation=False))[0].info
        if info.color.is_hdr or is_linear_sequence(source, target, video):
            yield MediaError(FOR_SDR.format(source=source, flag=flag))
        stays_rotated = video.keep_rotation and (target is None or target.suffix.lower() in HOLD_ROTATION)
        if options.faces and stays_rotated and info.orientation != UPRIGHT:
            yield MediaError(f"{source}: --faces needs upright frames; leave out --keep-rotation")


def is_linear_sequence(source: Path, target: Path | None, video: VideoOptions) -> bool:
    """Return whether EXR frames become EXR frames, and so are not converted to sRGB first."""
    if target is None or not is_sequence(source):
        return False
    _, names = resolve_frame_names(Order(source, target, 1, options=video))
    return names.suffix == ".exr" == list_frames(source)[0].suffix.lower()


def is_hdr_image(path: Path) -> bool:
    from osediff_video.images.image_file import read_image  # videos do not need the image formats

    with open_input(path) as file:
        return not file.read(2).startswith(ALWAYS_SDR) and ((image := read_image(path)).color.is_hdr or image.is_linear)
