"""Find out what releases up to 0.13.0 did not record of what a result's companions are adapted to."""

from collections.abc import Mapping
from fractions import Fraction
from pathlib import Path
from typing import Any, get_args

from osediff_video.media.cut import Cut, select_cut
from osediff_video.options.video import Deinterlace, VideoOptions
from osediff_video.sources.open import open_source
from osediff_video.types import Window


def recover_cut(settings: Mapping[str, Any], source: Path) -> tuple[Cut, Window | None]:
    """Return the part of a video that a result shows. A trim began with the next frame. Raises MediaError."""
    values: dict[str, Any] = {name: Fraction(settings[name]) for name in ("start_s", "end_s") if settings.get(name)}
    values |= {name: settings[name] for name in ("slow_motion", "crop", "rotate") if settings.get(name)}
    if not values:
        return Cut(), None
    if settings["deinterlace"] in get_args(Deinterlace):
        values["deinterlace"] = settings["deinterlace"]
    options = VideoOptions(**values)
    opened, _ = open_source(source, options)
    start_s = options.start_s
    if start_s:
        times_s = (opened.info.since_start(frame.pts) for frame in opened.frames())
        start_s = next((time_s for time_s in times_s if time_s >= start_s), start_s)
    return select_cut(opened.info, start_s, options.end_s, options.slowdown), opened.info.window
