"""Convert the `bundle.json` of an earlier release to today's form."""

from collections.abc import Collection, Mapping
from typing import Any

from image_core.kinds import CASCADE, KINDS, LITE

IGNORED_KEYS = ("fusion_head", "hold")

PARTNERS = {"lite": "lite-x2", "lite-faithful": "lite-x2-faithful"}
"""Up to 0.4.0, a model's partner followed from its name."""


def migrate_description(stored: Mapping[str, Any]) -> dict[str, Any]:
    """Return the content of a `bundle.json` in today's form. Its name, autoencoder and files must have been checked."""
    values = {key: value for key, value in stored.items() if key not in IGNORED_KEYS}
    networks = _list_networks(values["files"])
    if "kind" not in values:  # up to 0.4.0
        kind = next(name for name, known in KINDS.items() if known.autoencoder == values["autoencoder"])
        if kind == LITE and "network" in networks:
            kind = CASCADE
        values = describe_by_name(values["name"], kind) | values
    values.setdefault("networks", networks)
    values.setdefault("controls", [])
    if isinstance(values.get("card"), dict):
        values["card"] = migrate_card(values["card"])
    if isinstance(values["kind"], str) and values["kind"] in KINDS:  # the reader refuses any other
        values.setdefault("precision", KINDS[values["kind"]].precision)
    return values


def migrate_card(card: dict[str, Any]) -> dict[str, Any]:
    """Return a card that says whether its weights are the published ones, as up to 0.12.0 all imports claimed.

    Those releases stored another kind of hash than the one that is published, so only the file's name can tell.
    """
    if "published" in card or not str(card.get("summary")).startswith("The published OSEDiff"):
        return card
    if card.get("weights") in ("osediff.pkl", "osediff_face.pkl"):
        return card | {"published": True}
    return card | {"published": False, "summary": "Imported weights in the layout of OSEDiff; wants a GPU."}


def describe_by_name(name: str, kind: str) -> dict[str, Any]:
    """Return the kind and, where the name implies one, the partner."""
    return {"kind": kind, "partner": PARTNERS[name]} if name in PARTNERS else {"kind": kind}


def _list_networks(files: Collection[str]) -> list[str]:
    stems = [name.removesuffix(".json") for name in files if name.endswith(".json") and "/" not in name]
    return [stem for stem in stems if f"{stem}.safetensors" in files]
