"""Describe the bundles of releases up to 0.4.0, whose behaviour followed from their names and files."""

from collections.abc import Collection
from pathlib import Path
from typing import Any

from image_core.kinds import CASCADE, KINDS, LITE, Fusion

PARTNERS = {"lite": "lite-x2", "lite-faithful": "lite-x2-faithful"}
FUSIONS = {
    "lite": Fusion("crisp", "full"),
    "lite-faithful": Fusion("faithful", "full"),
    "lite-cascade": Fusion("crisp", "low-band"),
    "lite-cascade-faithful": Fusion("crisp", "full"),
}


def kind_of(autoencoder: str, files: Collection[str]) -> str:
    """Return the kind of a model that states only its autoencoder."""
    kind = next((name for name, kind in KINDS.items() if kind.autoencoder == autoencoder), autoencoder)
    return CASCADE if kind == LITE and {"network.json", "network.safetensors"} <= set(files) else kind


def described_by_name(name: str, kind: str) -> dict[str, Any]:
    """Return the keys that a `bundle.json` without a kind lacks, or a recipe that does not state them."""
    is_textured = kind == CASCADE and name != "lite-cascade-faithful"
    fusion = FUSIONS.get("lite-cascade" if is_textured else name, Fusion())
    return {"kind": kind, "partner": PARTNERS.get(name), "fusion_head": fusion.head, "hold": fusion.hold}


def is_named_for_faces(weights: Path) -> bool:
    """Return whether `models import` took this file for the face model. The published layout has no key for that."""
    return "face" in weights.name
