"""Read a single image as the source of a job: rotated and cropped as the options say."""

from dataclasses import replace
from pathlib import Path

from image_core.images import to_eight_bit
from image_core.reporting.remarks import Remark
from osediff_video.images.framing import crop_image, rotate_image
from osediff_video.images.image_file import ImageFile, read_image
from osediff_video.media.reading.bars import find_bars
from osediff_video.options.parsing import AUTO_CROP
from osediff_video.options.video import VideoOptions
from osediff_video.sources.cropping import parse_window
from osediff_video.types import Crop, Plane, Window
from osediff_video.types.geometry import ROTATIONS

NO_BARS = "--crop auto found no black or transparent border; for another, give the part to keep as WxH+X+Y"


def read_source_image(path: Path, options: VideoOptions) -> ImageFile:
    """Do as `read_image`, with `rotate` and `crop`. Raises ImageError or MediaError."""
    return frame_image(read_image(path), options, path)


def frame_image(file: ImageFile, options: VideoOptions, name: Path | str) -> ImageFile:
    """Return an image rotated, and then cropped. Raises MediaError for a crop outside it."""
    file = rotate_image(file, ROTATIONS[options.rotate])
    window = find_window(file, options.crop, name)
    if options.crop == AUTO_CROP and window is None:
        return replace(file, notes=(*file.notes, Remark(NO_BARS, NO_BARS)))
    return crop_image(file, window)


def find_window(file: ImageFile, crop: str | None, name: Path | str) -> Window | None:
    """Return the part of an image that a crop keeps; None is all. Raises MediaError."""
    if crop is None:
        return None
    height, width = file.image.shape[:2]
    if crop != AUTO_CROP:
        return parse_window(crop, width, height, name)
    alpha = file.alpha
    if alpha is not None and alpha.any() and not alpha.all():  # black is then a colour like any other
        margins = find_transparent_margins(alpha)
    else:
        margins = find_bars([to_eight_bit(file.image).max(2)], is_plain=True)
    return None if margins == Crop() else Window(width, height, margins, of_bars=True)


def find_transparent_margins(alpha: Plane) -> Crop:
    columns = alpha.any(0)
    rows = alpha.any(1)
    return Crop(*(int(is_visible.argmax()) for is_visible in (columns, rows, columns[::-1], rows[::-1])))
