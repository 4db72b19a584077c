"""Continue what releases began where `--deinterlace auto` and the presets for tapes and discs meant something else."""

from dataclasses import replace
from typing import Any

from image_core.storage.sealed import read_sealed
from osediff_video.job.finished import Finished
from osediff_video.job.first_release import read_manifest
from osediff_video.job.folder import MANIFEST
from osediff_video.job.other_container import resumable_folder
from osediff_video.options import FORMER_AUTO, Order
from osediff_video.suffixes import split_pattern

FIRST_FORMAT = 4
"""Of the records of jobs, since presets do not say "on" any more."""

FORMER_VALUES = {"auto": FORMER_AUTO, "on": "on"}
"""Up to 0.2.0 `auto` made one image of each frame, and so did the presets vhs and dvd, which said "on"."""

FORMER_ANIMATION = {"deinterlace": "off", "temporal_strength": 0.4}
"""What tells the jobs of the preset animation up to 0.3.0, when it did not deinterlace."""


def as_released(order: Order, finished: Finished | None = None) -> Order:
    """Return the order with the deinterlacing that a release began it with, where it is left to the program.

    finished: the result that is there already.
    """
    if order.restart or order.options.deinterlace != "auto":
        return order
    values: dict[str, Any]
    if finished is not None:
        values = {"settings": {"deinterlace": "auto"}}
        if not isinstance(finished.manifest, str):
            values = {"settings": finished.manifest.settings}
    else:
        manifest = resumable_folder(split_pattern(order.target)[0]) / MANIFEST
        values = read_sealed(manifest) or read_manifest(manifest) or {}
    settings = values.get("settings", {})
    before = settings.get("deinterlace")
    if FORMER_ANIMATION.items() <= settings.items():
        return replace(order, options=replace(order.options, deinterlace="off"))
    if before == "on" and values.get("format", FIRST_FORMAT) >= FIRST_FORMAT:
        return order  # a user said so
    if before not in FORMER_VALUES:
        return order
    return replace(order, options=replace(order.options, deinterlace=FORMER_VALUES[before]))
