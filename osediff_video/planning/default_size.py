"""Choose the size of a video for which none was given, so that players take the result, and name it after that."""

import math
from contextlib import suppress
from fractions import Fraction
from os import PathLike
from pathlib import Path
from typing import TYPE_CHECKING

from image_core.options.arguments import check_arguments
from image_core.options.upscale import UpscaleOptions
from osediff_video.files.suffixes import PIPE, is_photo
from osediff_video.files.target import default_image_target, result_name
from osediff_video.options.encoding import WIDEST_H264
from osediff_video.options.video import VideoOptions
from osediff_video.sources.kinds import kind_of
from osediff_video.sources.names import read_info, resolved_label

if TYPE_CHECKING:
    from osediff_video.types import VideoInfo

UHD_LONG_PX = 3840
UHD_SHORT_PX = 2160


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


def fit_factor(source: Path, most: float, options: VideoOptions) -> float:
    """Return the largest whole factor up to `most` whose result plays, or else the fraction that gives 4K, or 1."""
    if source == PIPE or (info := read_info(source, options)) is None:
        return most
    to_uhd = min(UHD_LONG_PX / max(info.width, info.height), UHD_SHORT_PX / min(info.width, info.height))
    whole = [float(factor) for factor in range(math.ceil(most), 1, -1)]
    # in hundredths, so that the name states the factor exactly
    fractions = [hundredths / 100 for hundredths in range(math.floor(100 * min(to_uhd, 2) + 1e-6), 100, -1)]
    rate = estimate_output_rate(info, options)
    factors = (min(factor, most) for factor in (*whole, *fractions))
    return next((factor for factor in factors if plays(info.width * factor, info.height * factor, rate)), 1.0)


def plays(width: float, height: float, rate: Fraction) -> bool:
    """Return whether the H.264 decoders of 4K players take this size and frame rate."""
    from osediff_video.media.writing.playback import count_blocks, find_h264_level  # with PyAV

    blocks = count_blocks(round(width), round(height))
    return max(width, height) <= WIDEST_H264 and find_h264_level(blocks, rate) is not None


def estimate_output_rate(info: "VideoInfo", options: VideoOptions) -> Fraction:
    """Return the result's frame rate. The file's flag stands in for the detection of fields, which takes seconds."""
    from osediff_video.stages.interpolation.retiming import choose_rate

    is_doubled = options.deinterlace == "fields" or (options.deinterlace == "auto" and info.interlaced)
    rate = 2 * info.frame_rate if is_doubled else info.frame_rate
    with suppress(ValueError):  # planning names the cause
        return choose_rate(rate, options)[0] / options.slowdown
    return rate
