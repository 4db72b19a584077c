"""Translate `deinterlace` in jobs from when "auto" and the presets for tapes and discs meant something else."""

from collections.abc import Mapping
from typing import Any

FORMER_AUTO: Any = "flagged"
"""Stands for "auto" as it was up to 0.2.0, single rate where the file is flagged as interlaced; see flagged_fields."""

BY_FIELDMATCH: dict[str, Any] = {"auto": "found", "film": "matched"}
"""Stand for these values in jobs up to 0.4.0, whose film has other frames; see film."""

RECORDED = {"auto": "found", FORMER_AUTO: "auto", "matched": "film"}
"""How the option is stored, so that a stored "auto" keeps its old meaning."""

FIRST_FORMAT = 4
"""The first job format in which no preset says "on"."""

FORMER_VALUES = {"auto": FORMER_AUTO, "on": "on"}
"""Up to 0.2.0 "auto" was single rate, and so were the presets vhs and dvd, which said "on"."""

FORMER_ANIMATION = {"deinterlace": "off", "temporal_strength": 0.4}
"""Identifies jobs of the preset animation up to 0.3.0, when it did not deinterlace."""


def resumed_auto(record: Mapping[str, Any]) -> Any:
    """Return the value that "auto" has in a job with this record, which is empty for a new job."""
    settings = record.get("settings", {})
    before = settings.get("deinterlace")
    if FORMER_ANIMATION.items() <= settings.items():
        return "off"
    if before == "on" and record.get("format", FIRST_FORMAT) >= FIRST_FORMAT:
        return "auto"  # the user asked for "on" then, and is told of the difference
    return FORMER_VALUES.get(before, "auto")
