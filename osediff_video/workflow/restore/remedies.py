"""List what to try for each complaint about a result, for the report."""

from typing import NamedTuple

from image_core.models.catalogue import BEST
from osediff_video.job.result_record import Restored
from osediff_video.options.model_labels import label_model
from osediff_video.workflow.restore.corrections import FRAMING
from osediff_video.workflow.restore.records import label_used_model
from osediff_video.workflow.restore.settings import DEFAULT_MODEL, SPECS

SOFTER_PHOTO = "0.6"
SOFTER_VIDEO = "0.4"  # well below the least that auto chooses
TURNS = {90: "if its top points left", 270: "if its top points right", 180: "if it is upside down"}


class Remedy(NamedTuple):
    """Hold an option with its value. dropped: other options that its command leaves to the earlier result."""

    name: str
    value: str
    purpose: str = ""
    dropped: tuple[str, ...] = ()

    @property
    def words(self) -> tuple[str, str]:
        return SPECS[self.name].flag, self.value


def list_remedies(restored: Restored) -> dict[str, list[Remedy]]:
    """Return the remedies by their question, which has none where they do not apply."""
    return {
        "Too sharp?": list_softer(restored),
        "Too smooth?": list_rougher(restored),
        "Sideways?": list_turns(restored),
        "Too dark?": [] if restored.is_hdr else list_brighter(restored),
        "Tinted?": [] if restored.is_hdr else list_balances(restored),
    }


def is_given(restored: Restored, name: str) -> bool:
    return SPECS[name].flag in (restored.options or ())


def list_softer(restored: Restored) -> list[Remedy]:
    if restored.model_name in ("", "none") or is_given(restored, "strength"):
        return []
    return [Remedy("strength", SOFTER_VIDEO if restored.duration_s else SOFTER_PHOTO)]


def list_rougher(restored: Restored) -> list[Remedy]:
    remedies = []
    if label_used_model(restored) in (label_model(DEFAULT_MODEL), label_model(BEST)):
        remedies.append(Remedy("denoise", "0", "to keep the texture and the grain of the source"))
    if restored.duration_s and restored.model_name not in ("", "none"):
        remedies.append(Remedy("grain", "1.5", "to add fine grain"))
    return [remedy for remedy in remedies if not is_given(restored, remedy.name)]


def list_turns(restored: Restored) -> list[Remedy]:
    """Return the rotations of the source that turn the result. A crop turns with it unless the command names it."""
    present = int(SPECS["rotate"].parse(restored.settings.get("rotate")) or 0)
    return [Remedy("rotate", str((present + turn) % 360 or "none"), words, FRAMING) for turn, words in TURNS.items()]


def list_brighter(restored: Restored) -> list[Remedy]:
    if restored.settings.get("brightness") == "auto":
        return [Remedy("brightness", "2", "to set it yourself, from 1 to 3")]
    return [Remedy("brightness", "auto"), *move(restored, "brightness", 1, "if that changes too little")]


def list_balances(restored: Restored) -> list[Remedy]:
    is_auto = restored.settings.get("white_balance") == "auto"
    return [
        *([] if is_auto else [Remedy("white_balance", "auto")]),
        *move(restored, "white_balance", -1, "if it is yellow"),
        *move(restored, "white_balance", 1, "if it is blue"),
        *move(restored, "tint", 0.5, "if it is green"),
    ]


def move(restored: Restored, name: str, step: float, purpose: str) -> list[Remedy]:
    """Return the option one step from the result's number, unless that is out of its range."""
    present = restored.settings.get(name)
    value = step + (present if isinstance(present, int | float) else 0)
    limits = SPECS[name].range
    assert limits is not None
    return [Remedy(name, f"{value:g}", purpose)] if limits[0] <= value <= limits[1] else []
