"""Read a single image as the source of a job: rotated and cropped as the options say."""

from pathlib import Path

from image_core.images import to_eight_bit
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
    if options.crop is None:
        return file
    height, width = file.image.shape[:2]
    if options.crop == AUTO_CROP:
        margins = find_bars([to_eight_bit(file.image).max(2)], is_plain=True)
        return crop_image(file, None if margins == Crop() else Window(width, height, margins, of_bars=True))
    return crop_image(file, parse_window(options.crop, width, height, name))
