"""Find the size and the crop of a single image, without decoding it where its header tells enough."""

from contextlib import suppress
from pathlib import Path

from osediff_video.files.suffixes import HEIC_IMAGES
from osediff_video.images.framing import rotate_image
from osediff_video.images.image_file import read_image
from osediff_video.options.parsing import AUTO_CROP
from osediff_video.options.video import VideoOptions
from osediff_video.sources.cropping import parse_window
from osediff_video.sources.frame_headers import read_header
from osediff_video.sources.still_image import find_window
from osediff_video.types import Window
from osediff_video.types.geometry import ROTATIONS


def read_framing(source: Path, options: VideoOptions) -> tuple[tuple[int, int], Window | None]:
    """Return height and width after `rotate`, and what `crop` keeps of that. Raises ImageError or MediaError."""
    turn = ROTATIONS[options.rotate]
    if options.crop == AUTO_CROP:
        file = rotate_image(read_image(source), turn)
        return (len(file.image), file.image.shape[1]), find_window(file, AUTO_CROP, source)
    size = read_image_size(source)
    height, width = size[::-1] if turn.transpose else size
    return (height, width), parse_window(options.crop, width, height, source) if options.crop else None


def read_framed_size(source: Path, options: VideoOptions) -> tuple[int, int]:
    """Return height and width after `rotate` and `crop`. Raises ImageError or MediaError."""
    size, window = read_framing(source, options)
    return window.size[::-1] if window else size


def read_image_size(source: Path) -> tuple[int, int]:
    """Return the upright height and width, from the header where it tells them. Raises ImageError."""
    if source.suffix.lower() in HEIC_IMAGES:
        with suppress(ImportError, ValueError, EOFError, RuntimeError, SyntaxError):
            import pillow_heif

            return pillow_heif.open_heif(source).size[::-1]
    header = read_header(source)
    if header.problem is None:
        return header.size[::-1]
    height, width = read_image(source).image.shape[:2]  # it reads more layouts, and names what is wrong
    return height, width
