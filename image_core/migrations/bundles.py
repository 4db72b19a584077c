"""Read the bundles of earlier releases. Up to 0.4.0, their behaviour followed from their names and files."""

from collections.abc import Collection, Mapping
from pathlib import Path
from typing import Any

from image_core.kinds import CASCADE, KINDS, LITE

PARTNERS = {"lite": "lite-x2", "lite-faithful": "lite-x2-faithful"}

BUNDLED_ESTIMATORS = (
    "5b61b737c7e2b887c566e2b9c728b301ad118b89b922e2388e4b46ed17ac840b",  # up to 0.10.0
    "0b7be33ef4d75748cbb1631181cd1f52934cd4c066f52cd8d1272d1f7fafda39",
)
"""The SHA-256 of each version of the bundled damage estimator, of which users' bundles hold copies.

It belongs to the method of the automatic controls, not to a model: the newest runs in place of every version, and a
model keeps its identity, so that its jobs and training runs resume.
"""


def with_first_estimator(files: Mapping[str, str]) -> dict[str, str]:
    """Return a bundle's hashes by file name, with one hash for every version of the bundled estimator."""
    return {name: BUNDLED_ESTIMATORS[0] if digest in BUNDLED_ESTIMATORS else digest for name, digest in files.items()}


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
