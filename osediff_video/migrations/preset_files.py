"""Bring a user's preset file into its current form."""

from typing import Any

from osediff_video.migrations.model_names import migrate_model_name


def migrate_preset(values: dict[str, Any]) -> dict[str, Any]:
    """Return the current form of a preset's TOML values, which have not been checked yet."""
    if isinstance(model := values.get("model"), str):
        return values | {"model": migrate_model_name(model)}
    return values
