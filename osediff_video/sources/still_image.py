"""Read a single image as the source of a job: rotated and cropped as the options say."""

from pathlib import Path

from image_core.images import ImageArray, to_eight_bit
from osediff_video.images.framing import crop_image, rotate_image
from osediff_video.images.image_file import ImageFile, read_image
from osediff_video.media.reading.bars import find_bars
from osediff_video.options.parsing import AUTO_CROP
from osediff_video.options.video import VideoOptions
from osediff_video.sources.cropping import parse_window
from osediff_video.types import Crop, Window
from osediff_video.types.geometry import ROTATIONS


def read_source_image(path: Path, options: VideoOptions) -> ImageFile:
    """Do as `read_image`, with `rotate` and `crop`. Raises ImageError or MediaError."""
    return frame_image(read_image(path), options, path)


def frame_image(file: ImageFile, options: VideoOptions, name: Path | str) -> ImageFile:
    """Return an image rotated, and then cropped. Raises MediaError for a crop outside it."""
    file = rotate_image(file, ROTATIONS[options.rotate])
    return crop_image(file, find_window(file.image, options.crop, name))


def find_window(image: ImageArray, crop: str | None, name: Path | str) -> Window | None:
    """Return the part of an image that a crop keeps; None is all. Raises MediaError."""
    if crop is None:
        return None
    height, width = image.shape[:2]
    if crop != AUTO_CROP:
        return parse_window(crop, width, height, name)
    margins = find_bars([to_eight_bit(image).max(2)], is_plain=True)
    return None if margins == Crop() else Window(width, height, margins, of_bars=True)
