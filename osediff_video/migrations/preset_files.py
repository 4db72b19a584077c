"""Bring a user's preset file into its current form, and recall what the bundled ones said."""

from typing import Any

from osediff_video.migrations.model_names import migrate_model_name

REPAIRS = frozenset({"deflicker", "despot", "stabilize", "chroma_shift"})
ADDED_IN_0_12_0: dict[str | None, frozenset[str]] = {"archive": REPAIRS | {"tv"}, "film-scan": REPAIRS}
"""Keys of bundled presets. The records of `restore` hold a hash of all keys."""


def migrate_preset(values: dict[str, Any]) -> dict[str, Any]:
    """Return the current form of a preset's TOML values, which have not been checked yet."""
    if isinstance(model := values.get("model"), str):
        values = values | {"model": migrate_model_name(model)}
    # Up to 0.11.0 the web UI saved every default. Today only pisa-sr comes with a fidelity, and its auto is 1.
    match values.get("image"):
        case {"strength": 1, "deblur": "auto", "fidelity": _}:
            values = values | {"image": values["image"] | {"strength": "auto"}}
    return values
