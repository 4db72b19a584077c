"""Bring the stored queue entries and settings of the web UI into their current form."""

from typing import Any

from osediff_video.migrations.model_names import migrate_model_name

ADDED_TO_ENTRIES = {
    "summary": "",
    "span_s": (),
    "rank": None,
    "total": None,
    "origin": "",
    "has_other_job": False,
    "has_damaged_source": False,
}


def migrate_entry(values: dict[str, Any]) -> dict[str, Any]:
    """Return the current form of a queue entry. A field that its request lacks gets the default of `Request`."""
    return ADDED_TO_ENTRIES | values | {"request": migrate_settings(values["request"])}


def migrate_settings(settings: dict[str, Any]) -> dict[str, Any]:
    """Return the current form of the remembered controls, or of a request."""
    if isinstance(model := settings.get("model"), str):
        return settings | {"model": migrate_model_name(model)}
    return settings
