"""Rename the models that stored settings name and that are no longer bundled."""

from pathlib import Path

from image_core.models.catalogue import installed

SUCCESSORS = {"lite-cascade": "lite", "lite-vivid": "lite"}


def migrate_model_name(name: str) -> str:
    """Return the current name of a model. A user's own model of a former name keeps it."""
    successor = SUCCESSORS.get(name.lower())
    if successor is None or name in installed() or Path(name, "bundle.json").is_file():
        return name
    return successor
