"""Describe what `restore` has found in a file and chosen for it, in terms of the controls."""

from dataclasses import replace
from typing import Any

from cli.web_ui.actions import Looked
from cli.web_ui.form import control_name, form, offered_options
from cli.web_ui.presets import settings_of
from cli.web_ui.request import NO_PRESET, Request
from osediff_video import MADE_EARLIER, Preset, RestoreItem, VideoPlan, read_preset
from osediff_video.workflow.restore.settings import MODEL, MODEL_FLAG


def name_earlier(checked: RestoreItem) -> str:
    """Return what is at the target of a checked item.

    It is "finished", "damaged" if it lacks video, "other" for other settings, "taken" for a file that is not of this
    source, or "" for nothing.
    """
    if checked.needs_overwrite:
        return "taken" if checked.state == "failed" else "other"
    if checked.state == MADE_EARLIER:
        return MADE_EARLIER
    return "damaged" if checked.is_damaged else ""


def warn_of_unused_size(request: Request, item: RestoreItem) -> list[str]:
    if "size" not in request.chosen or item.settings.get("size") == request.values()["size"]:
        return []
    return [f"Resolution {request.size} is not used: the source is larger, and is never made smaller"]


def describe_item(item: RestoreItem) -> dict[str, Any]:
    return {
        "state": item.state,
        "kind": item.kind,
        "summary": item.summary,
        "findings": item.findings,
        "controls": list_controls(item),
        "hints": [describe_hint(words, reason) for words, reason in item.suggestions],
    }


def describe_sequence(looked: Looked) -> dict[str, Any]:
    summary = f"image sequence: upscale to {looked.plan.width}x{looked.plan.height}"
    kind = "sequence" if isinstance(looked.plan, VideoPlan) and looked.plan.is_sequence else "video"  # of the result
    return {"state": "planned", "kind": kind, "summary": summary, "findings": ["image sequence"]}


def list_controls(item: RestoreItem) -> dict[str, Any]:
    """Return the values with which the controls do what is planned."""
    preset = read_preset(item.preset) if item.preset else Preset(NO_PRESET)

    def apply(options: Any) -> Any:
        return replace(options, **{name: value for name, value in item.settings.items() if hasattr(options, name)})

    planned = replace(preset, image=apply(preset.image), video=apply(preset.video), encoding=apply(preset.encoding))
    size = planned.video.size or f"x{planned.image.scale:g}"
    container = item.target.suffix if item.target and item.kind == "video" else ".mp4"
    return settings_of(planned) | {"preset": preset.name, "model": item.model, "size": size, "container": container}


def describe_hint(words: str, reason: str) -> dict[str, Any]:
    """Return a suggestion with the control and the value that follow it. words: a flag, perhaps with a value."""
    flag, _, value = words.partition(" ")
    text = f"{reason[0].upper()}{reason[1:]}."
    if flag == MODEL_FLAG:
        return {"text": text, "action": f"Use {value}", "control": control_name(MODEL), "value": value}
    spec = next(spec for spec in offered_options().values() if spec.flag == flag)
    control = form()[control_name(spec.name)]
    return {
        "text": text,
        "action": f"Use {value}" if value else control.label,
        "control": control.name,
        "value": value or spec.bare or True,
    }
