"""Choose the size of one photograph from its header, so that thousands are planned in seconds."""

import math
from dataclasses import replace
from pathlib import Path

from osediff_video.options.parsing import parse_size
from osediff_video.sources.image_size import read_framed_size
from osediff_video.workflow.restore.choice import Choice
from osediff_video.workflow.restore.settings import Settings

MOST_PIXELS = 3840 * 2160
MOST_SCALE = 4


def choose_for_photo(source: Path, asked: Settings) -> Choice:
    """Choose the largest whole factor within the pixels of 4K. Raises OseDiffError."""
    height, width = read_framed_size(source, asked.video)
    settings = asked.complete({"keep_date": True})
    if asked.video.size is None:
        scale = math.isqrt(MOST_PIXELS // (width * height))
        settings = settings.complete({"scale": float(min(max(1, scale), MOST_SCALE))})
    elif parse_size(asked.video.size, height, width)[0] < height:  # a size for the videos shrinks no photograph
        settings = replace(settings, values={**settings.values, "size": None, "scale": 1.0})
    return Choice(settings, "photograph", source_size=(height, width))
