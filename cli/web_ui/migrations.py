"""Bring the stored queue entries and settings of the web UI into their current form."""

from contextlib import suppress
from typing import Any

from cli.web_ui.controls import Resolved
from cli.web_ui.request import NO_PRESET
from osediff_video import PresetError
from osediff_video.migrations.model_names import migrate_model_name

ADDED_TO_ENTRIES = {
    "summary": "",
    "span_s": (),
    "rank": None,
    "total": None,
    "origin": "",
    "has_other_job": False,
    "has_damaged_source": False,
    "paused_with": 0,
    "nonce": "0",
}


def migrate_entry(values: dict[str, Any]) -> dict[str, Any]:
    """Return the current form of a queue entry. A field that its request lacks gets the default of `Request`."""
    request = dict(migrate_settings(values["request"]))
    if "strength" in request:  # a field of its own up to 0.12.0, where a 1 with an automatic deblur was today's auto
        strength = request.pop("strength")
        restoration = request.get("restoration", {})
        if strength != 1 or "deblur" in restoration:
            request["restoration"] = restoration | {"strength": strength}
    if request.get("is_image") and "nonce" not in values:  # up to 0.12.0, it carried the crop of the videos, unused
        request["crop"] = None
    return ADDED_TO_ENTRIES | values | {"request": request}


def migrate_controls(stored: dict[str, Any], has_auto_strength: bool = False) -> dict[str, Any]:
    """Return the user's own values. Up to 0.11.0, a preset's were stored among them, and defaults were left out.

    has_auto_strength: they were stored after 0.12.0, so that a strength of 1 means 1.
    """
    settings = migrate_settings(stored)
    if not has_auto_strength and to_text(settings.get("strength")) == "1" and settings.get("deblur", "auto") == "auto":
        settings = settings | {"strength": "auto"}
    if "fixed" not in settings:
        return settings
    defaults = Resolved({}).values
    shown = defaults | {name: value for name, value in settings.items() if name in defaults}
    of_preset = defaults
    with suppress(PresetError, TypeError, AttributeError):
        of_preset = Resolved({"preset": shown["preset"]}).values | {"preset": NO_PRESET}
    return {name: value for name, value in shown.items() if to_text(value) != to_text(of_preset[name])}


def to_text(value: object) -> str:
    """Return a value as a form holds it."""
    return str(value).lower().removesuffix(".0")


def migrate_settings(settings: dict[str, Any]) -> dict[str, Any]:
    """Return the current form of the remembered controls, or of a request."""
    if isinstance(model := settings.get("model"), str):
        return settings | {"model": migrate_model_name(model)}
    return settings
