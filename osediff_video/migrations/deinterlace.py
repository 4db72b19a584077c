"""Keep the frame times of work that a release began when "auto" and the presets decided otherwise about fields."""

from collections.abc import Mapping
from fractions import Fraction
from typing import TYPE_CHECKING, Any

if TYPE_CHECKING:
    from osediff_video.types import VideoInfo

FORMER_AUTO: Any = "flagged"
"""Stands for "auto" as it was up to 0.2.0: single rate where the file is flagged as interlaced."""

AS_BEGUN = ("begun whole", "begun fields", "begun film", "begun matched")
"""Stand for what "auto" had found when a job began: progressive, double rate, inverse telecine, field matching."""

ALIASES = {"found": "auto", "matched": "film"}
"""Values in the orders that 0.5.0 and 0.6.0 stored for older jobs."""

RECORDED = {"auto": "found", FORMER_AUTO: "auto", "matched": "film"} | dict.fromkeys(AS_BEGUN, "found")
"""How the option is stored, so that a stored "auto" keeps its old meaning."""

FIRST_FORMAT = 4
"""The first job format in which no preset says "on"."""

FORMER_VALUES = {"auto": FORMER_AUTO, "on": "on"}
"""Up to 0.2.0 "auto" was single rate, and so were the presets vhs and dvd, which said "on"."""

FORMER_ANIMATION = {"deinterlace": "off", "temporal_strength": 0.4}
"""Identifies jobs of the preset animation up to 0.3.0, when it did not deinterlace."""


def translate_auto(record: Mapping[str, Any]) -> Any:
    """Return the value that "auto" has in a job with this record, which is empty for a new job."""
    settings = record.get("settings", {})
    before = settings.get("deinterlace")
    if FORMER_ANIMATION.items() <= settings.items():
        return "off"
    if before == "on" and record.get("format", FIRST_FORMAT) >= FIRST_FORMAT:
        return "auto"  # the user asked for "on" then, and is told of the difference
    return FORMER_VALUES.get(before, "auto")


def read_decision(settings: Mapping[str, Any], source: "VideoInfo") -> Any:
    """Return the value of `AS_BEGUN` for a job up to 0.5.0. Each kind of deinterlacer has a time base of its own."""
    finer = source.time_base / Fraction(settings["time_base"])
    is_slower = Fraction(settings["rate"]) < source.frame_rate
    return {2: "begun fields", 4: "begun film" if is_slower else "begun matched"}.get(round(finer), "begun whole")
