"""Name a result after its source and its size."""

from contextlib import suppress
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING

from image_core.errors import MediaError
from image_core.options.arguments import check_arguments
from image_core.options.upscale import UpscaleOptions
from osediff_video.files.suffixes import HEIC_IMAGES, PIPE, is_image, is_pattern, is_photo, numbered
from osediff_video.files.target import default_image_target, result_name
from osediff_video.options.parsing import AUTO_SIZE, standard_size
from osediff_video.options.video import VideoOptions
from osediff_video.sources.kinds import kind_of

if TYPE_CHECKING:
    from osediff_video.types import VideoInfo

LONGEST_SIDE_PX = 4096
"""Many players refuse more."""


@check_arguments
def output_name(
    source: str | PathLike[str],
    scale: float | None = None,
    size: str | None = None,
    crop: str | None = None,
    aspect: str | None = None,
) -> str:
    """Return the file name that the result of a source gets by default, such as in_x4.mp4 or in_1080p.mp4.

    source: a video, an image sequence or an image.
    scale: output size / input size; None is that of the default model for this source.
    size: as in `probe`, in place of the scale.
    crop, aspect: as in `VideoOptions`; they decide which size "auto" is.
    """
    from osediff_video.sources.animation import is_animated_image

    path = Path(source)
    options = VideoOptions(crop=crop, aspect=aspect)
    is_still = path.is_file() and (is_photo(path) or kind_of(path) == "image") and not is_animated_image(path)
    if scale is None and path.is_file() and not (is_still or size):
        scale = fit_factor(path, UpscaleOptions.scale, options)
    label = resolved_label(path, size or f"x{scale or UpscaleOptions.scale:g}", options)
    return default_image_target(path, label).name if is_still else result_name(path, label)


def resolved_label(source: Path, label: str, options: VideoOptions | None = None) -> str:
    """Return the label of a result's name, with "auto" replaced by the size it stands for, such as "1080p"."""
    if label.strip().lower() != AUTO_SIZE or source == PIPE or source.suffix.lower() in HEIC_IMAGES:
        return label  # FFmpeg reads one tile of a HEIC photo

    info = read_info(source, options)
    return standard_size(info.height, info.width, info.sample_aspect_ratio) if info else label


def fit_factor(source: Path, most: float, options: VideoOptions) -> float:
    """Return the largest whole factor up to `most` that keeps both sides of a video within 4096 pixels, at least 1."""
    if source == PIPE or (info := read_info(source, options)) is None:
        return most
    return min(most, float(max(1, LONGEST_SIDE_PX // max(info.width, info.height))))


def read_info(source: Path, options: VideoOptions | None) -> "VideoInfo | None":
    """Return the facts of a source after its crop; None if it cannot be read, which planning reports."""
    from osediff_video.media.probe import probe  # with PyAV, for which --help must not wait

    with suppress(MediaError, OSError):
        frames = numbered(source) if is_pattern(source) else filter(is_image, source.glob("[!.]*"))
        info = probe(min(frames, default=source))
        if not (options and (options.crop or options.aspect)):
            return info

        from osediff_video.sources.open import open_source

        opened, _ = open_source(source, VideoOptions(deinterlace="off", crop=options.crop, aspect=options.aspect))
        return opened.info
    return None
