"""Describe the bundles of releases up to 0.4.0, whose behaviour followed from their names and files."""

from collections.abc import Collection
from pathlib import Path
from typing import Any

from image_core.kinds import CASCADE, KINDS, LITE

PARTNERS = {"lite": "lite-x2", "lite-faithful": "lite-x2-faithful"}


def infer_kind(autoencoder: str, files: Collection[str]) -> str:
    """Return the kind of a model that states only its autoencoder."""
    kind = next((name for name, kind in KINDS.items() if kind.autoencoder == autoencoder), autoencoder)
    return CASCADE if kind == LITE and {"network.json", "network.safetensors"} <= set(files) else kind


def describe_by_name(name: str, kind: str) -> dict[str, Any]:
    """Return the keys that a `bundle.json` without a kind lacks, or a recipe that does not state them."""
    return {"kind": kind, "partner": PARTNERS.get(name)}


def is_named_for_faces(weights: Path) -> bool:
    """Return whether `models import` took this file for the face model. The published layout has no key for that."""
    return "face" in weights.name
