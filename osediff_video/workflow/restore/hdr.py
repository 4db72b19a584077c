"""Leave the HDR files of a folder without the corrections that are made for SDR."""

from dataclasses import replace
from pathlib import Path

from osediff_video.media.probe import probe
from osediff_video.planning.source import FOR_SDR_ONLY, is_hdr_image
from osediff_video.sources.animation import is_animation
from osediff_video.workflow.restore.choice import Choice
from osediff_video.workflow.restore.settings import SPECS


def is_hdr(source: Path, is_photo: bool) -> bool:
    """Return whether a source is HDR. Raises OseDiffError."""
    if is_photo:
        return is_hdr_image(source)
    return not is_animation(source) and probe(source).color.is_hdr


def spare_hdr(choice: Choice, source: Path, is_photo: bool) -> Choice:
    """Return the choice without what an HDR source cannot take; `strict` leaves it to be refused."""
    settings = choice.settings
    off = {name: SPECS[name].default for name in FOR_SDR_ONLY if getattr(settings.image, name) != SPECS[name].default}
    if not off or settings.video.strict or not is_hdr(source, is_photo):
        return choice
    notes = tuple(f"{SPECS[name].flag} is not applied, since the source is HDR" for name in off)
    return replace(choice, settings=replace(settings, values={**settings.values, **off}), notes=notes)
