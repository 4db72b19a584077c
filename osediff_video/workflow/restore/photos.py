"""Choose the model and the size of one photograph from its header, so that thousands are planned in seconds."""

import math
from dataclasses import replace
from pathlib import Path

from image_core.models.catalogue import BEST, usable_names
from osediff_video.options.parsing import parse_size
from osediff_video.sources.image_size import read_framed_size
from osediff_video.workflow.restore.choice import Choice
from osediff_video.workflow.restore.settings import MODEL, SPECS, Settings

MOST_PIXELS = 3840 * 2160
MOST_SCALE = 4


def choose_for_photo(source: Path, asked: Settings, uses_best: bool) -> Choice:
    """Choose the largest whole factor within the pixels of 4K. uses_best: from `takes_best`. Raises OseDiffError."""
    height, width = read_framed_size(source, asked.video)
    settings = asked.complete({"keep_date": True})
    if uses_best:
        settings = replace(settings, model=BEST)
    if asked.video.size is None:
        scale = math.isqrt(MOST_PIXELS // (width * height))
        settings = settings.complete({"scale": float(min(max(1, scale), MOST_SCALE))})
    elif parse_size(asked.video.size, height, width)[0] < height:  # a size for the videos shrinks no photograph
        settings = replace(settings, values={**settings.values, "size": None, "scale": 1.0})
    return Choice(settings, "photograph", source_size=(height, width))


def takes_best(asked: Settings) -> bool:
    """Return whether `best` is installed, and neither another model nor an option that it lacks was given."""
    if asked.names(MODEL):
        return False
    needs_diffusion = any(spec.diffusion and asked.names(name) for name, spec in SPECS.items())
    return not needs_diffusion and BEST in usable_names()
