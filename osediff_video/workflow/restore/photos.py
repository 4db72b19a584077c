"""Choose the size of one photograph from its header, so that thousands are planned in seconds."""

import math
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from osediff_video.images.image_file import read_image
from osediff_video.parsing import parse_size
from osediff_video.plan import output_size
from osediff_video.sources.frame_headers import read_header
from osediff_video.suffixes import HEIC_IMAGES
from osediff_video.workflow.restore.choice import Choice
from osediff_video.workflow.restore.settings import Settings

MOST_PIXELS = 3840 * 2160
MOST_SCALE = 4


def choose_for_photo(source: Path, asked: Settings) -> Choice:
    """Choose the largest whole factor that stays within the pixels of 4K. Raises OseDiffError."""
    width, height = read_size(source)
    settings = asked.complete({"keep_date": True})
    if asked.video.size is None:
        scale = math.isqrt(MOST_PIXELS // (width * height))
        settings = settings.complete({"scale": float(min(max(1, scale), MOST_SCALE))})
    elif parse_size(asked.video.size, height, width)[0] < height:  # a size for the videos shrinks no photograph
        settings = replace(settings, values={**settings.values, "size": None, "scale": 1.0})
    size = output_size(height, width, settings.image.scale, settings.video.size)
    return Choice(settings, "photograph", (height, width), size)


def read_size(source: Path) -> tuple[int, int]:
    """Return the upright width and height. Raises ImageError."""
    if source.suffix.lower() in HEIC_IMAGES:
        import pillow_heif

        with suppress(ValueError, EOFError, RuntimeError, SyntaxError):
            return pillow_heif.open_heif(source).size
    header = read_header(source)
    if header.problem is None:
        return header.size
    height, width = read_image(source).image.shape[:2]  # it reads more layouts, and names what is wrong
    return width, height
