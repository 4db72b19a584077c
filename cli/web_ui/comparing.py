"""Plan the excerpt of a source that shows the same view as its result."""

import math
from dataclasses import replace
from fractions import Fraction
from pathlib import Path
from typing import Any

from cli.web_ui.geometry import upright_plan
from cli.web_ui.request import Request
from osediff_video import VideoOptions
from osediff_video.stages.film.stabilize import REACH_S, ZOOM_IN_S, ZOOM_OUT_S
from osediff_video.workflow.restore.records import find_in_output, get_restored


def find_stabilization(request: Request) -> dict[str, Any]:
    """Return the options with which a result was stabilized, by choice or automatically; none if it was not."""
    record = find_in_output(Path(request.restore_into), Path(request.target)) if request.restore_into else None
    if record is None:
        video = request.video_options()
        return {"stabilize": True, "max_zoom": video.max_zoom} if video.stabilize and not request.is_image else {}
    restored = get_restored(record)
    if "stabilize" not in restored.summary:  # the oldest records hold no settings
        return {}
    return {"stabilize": True, "max_zoom": restored.settings.get("max_zoom", VideoOptions.max_zoom)}


def plan_excerpt(request: Request, at_s: Fraction, length_s: int, folder: Path) -> tuple[VideoOptions, Fraction]:
    """Return the options for the source of a part of a result, and the seconds by which it begins earlier.

    folder: any writable one. Raises OseDiffError.
    """
    video = replace(request.video_options(), size=None, **find_stabilization(request))
    into_s = at_s / video.slowdown
    start_s = (video.start_s or 0) + into_s
    end_s = start_s + length_s / video.slowdown
    lead_s = Fraction(0)
    if video.stabilize:  # the camera's path depends on the frames before and after
        rate = upright_plan(Path(request.source), VideoOptions(), folder).info.frame_rate
        lead_s = math.floor(min(into_s, Fraction(REACH_S + ZOOM_OUT_S)) * rate) / rate
        end_s += math.ceil(REACH_S + ZOOM_IN_S)
    part = replace(video, start_s=start_s - lead_s, end_s=min(end_s, video.end_s or end_s))
    return part, lead_s * video.slowdown
