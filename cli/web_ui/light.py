"""Find the numbers that Auto stands for in the controls of brightness, white balance and tint."""

from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import lru_cache
from pathlib import Path
from typing import Any

from cli.web_ui.form import control_name
from osediff_video import ImagePlan, MediaError, Task, UpscaleOptions, VideoOptions, VideoPlan
from osediff_video.color.correction import Correction, list_measured
from osediff_video.workflow.preview.moment import mark_moment, measure_image


@dataclass(frozen=True)
class Moment:
    """Hold what a measurement depends on."""

    source: Path
    changed_ns: int
    options: UpscaleOptions
    video: VideoOptions
    at_s: Fraction
    plan: VideoPlan | ImagePlan = field(compare=False)


@lru_cache(8)  # it reads seconds of video, which moving another control must not repeat
def measure(moment: Moment) -> Correction | None:
    if isinstance(moment.plan, ImagePlan):
        return measure_image(moment.source, moment.options, moment.video)
    try:
        return mark_moment(moment.plan, moment.options, moment.at_s).light
    except MediaError:  # no frame begins at the video's end
        return None


def find_light(task: Task, plan: VideoPlan | ImagePlan, at_s: Fraction) -> dict[str, Any]:
    """Return the numbers at a time, by the names of the options that are left to them. Raises OseDiffError."""
    given = task.options
    if not given.measures_light:
        return {}
    options = UpscaleOptions(brightness="auto", restore_color=given.restore_color, force_color=given.force_color)
    video = replace(task.video, start_s=None, end_s=None, strict=False, keep_rotation=False)
    measured = measure(Moment(task.source, task.source.stat().st_mtime_ns, options, video, at_s, plan))
    return list_measured(given, measured) if measured else {}


def describe_light(numbers: dict[str, float]) -> dict[str, float]:
    """Return what the controls show at Auto. The tint is 0 unless the white balance finds one."""
    return {control_name(name): value for name, value in ({"tint": 0.0} | numbers).items()}
