"""Word the list of models: one entry for each name on the screen, with its needs and the verdict of its check."""

import re
from typing import Any

from humanize import naturalsize

from cli.model_speeds import describe_speed
from cli.web_ui.folders import AUTOMATIC
from osediff_video import ModelInfo, ModelVerdict, Requirement
from osediff_video.options.control_wording import name_controls
from osediff_video.options.model_labels import label_model

FACES = "faces"
FIRST = ("lite-x2-small", "auto", "best", "sd21", "adcsr", "pisa-sr", "seedvr2", "auto-faithful")

VARIANTS = {
    "auto-crisp": "bundled models only",
    "lite-x2": "2x network",
    "lite": "4x network",
    "lite-x2-faithful": "2x network",
    "lite-faithful": "4x network",
}
"""Names that have no entry, but that a preset may hold; and how each differs from the entry with its label."""

STANDARD = "Most videos and images: removes noise, blur, halos and blocks."
WITHOUT_FILES = {
    "auto": STANDARD,
    "auto-crisp": STANDARD,
    "auto-faithful": "Film and archives: like Standard, but keeps grain and adds no sharpness.",
    "none": "Resizes with Lanczos and restores nothing.",
}

BUNDLED_LICENCE = "Apache-2.0"
BUNDLED_NAME = re.compile(r"(?<![\w-])lite(-x2)?(-faithful|-small)?(?![\w-])")
RESOURCES = {"vram": "GPU memory", "ram": "RAM", "disk": "disk to install"}
UNTESTED = "Untested with its real weights: we have run only a stand-in. Check your first results."


def list_rows(models: list[ModelInfo]) -> list[dict[str, Any]]:
    """Return a row for every name, the main choices first. Those with a `variant` are not shown."""
    automatic = [ModelInfo(name, description, BUNDLED_LICENCE) for name, description in WITHOUT_FILES.items()]
    ranks = {name: rank for rank, name in enumerate(FIRST)}
    ordered = sorted([*models, *automatic], key=lambda model: ranks.get(model.name, len(FIRST)))
    return [model_facts(model) for model in ordered]


def list_choices(models: list[ModelInfo]) -> list[tuple[str, str]]:
    """Return the label and the name of each entry that can run."""
    rows = [row for row in list_rows(models) if row["state"] == "installed" and not row["variant"]]
    return [(row["label"], row["name"]) for row in rows]


def model_facts(model: ModelInfo) -> dict[str, Any]:
    """Return one row of the list of models."""
    names = {"name": model.name, "label": label_model(model.name), "variant": VARIANTS.get(model.name, "")}
    if model.damage:
        return names | {"variant": "", "description": f"Damaged: {model.damage}", "state": "damaged"}
    return names | {
        "description": relabel(name_controls(model.description)),
        "scale": f"{model.scale:g}x" if model.scale else "",
        "size": naturalsize(model.bytes) if model.bytes else "",
        "licence": model.licence,
        "speed": "" if model.speed is None else f"{model.speed:g}",
        "job_speed": "1" if model.name in AUTOMATIC.values() else describe_speed(model.name, model.speed),
        "state": name_state(model),
        "reason": model.unavailable or "",
        "is_own": model.is_own,
        "is_upscaler": model.name != FACES,
        "needs": list_needs(model),
        "caution": UNTESTED if model.untested else "",
        "downloaded": naturalsize(model.downloaded_bytes) if model.downloaded_bytes else "",
        "verdict": describe_verdict(model.verdict) if model.verdict else None,
    }


def relabel(text: str) -> str:
    """Return a text with labels in place of the names of bundled models."""
    return BUNDLED_NAME.sub(lambda match: label_model(match[0]), text)


def name_state(model: ModelInfo) -> str:
    if model.unavailable:
        return "unavailable"
    return "installed" if model.installed else "absent"


def list_needs(model: ModelInfo) -> list[dict[str, Any]]:
    """Return what a large model needs, each with what this machine has. `is_met` is None where that is unknown."""
    if not model.requirements:
        return []
    has_torch = not model.unavailable
    torch = {"needed": "torch", "found": "installed" if has_torch else "missing", "is_met": has_torch}
    return [torch, *(describe_need(requirement, has_torch) for requirement in model.requirements)]


def describe_need(requirement: Requirement, has_torch: bool) -> dict[str, Any]:
    needed = f"{naturalsize(requirement.needed_bytes)} {RESOURCES[requirement.resource]}"
    found_bytes = requirement.found_bytes
    is_gpu = requirement.resource == "vram"
    if is_gpu and not has_torch:
        return {"needed": needed, "found": "unknown without torch", "is_met": None}
    if found_bytes is None:
        return {"needed": needed, "found": "looking for a GPU", "is_met": None}
    if not is_gpu:
        found = f"{naturalsize(found_bytes)} free"
    elif found_bytes:
        found = naturalsize(found_bytes)
    else:
        found = "no GPU (minutes a frame)"
    return {"needed": needed, "found": found, "is_met": found_bytes >= requirement.needed_bytes}


def describe_verdict(verdict: ModelVerdict) -> dict[str, Any]:
    if verdict.problems:
        return {"passed": False, "text": f"Failed its check: {'; '.join(verdict.problems)}."}
    if verdict.run_s is None:
        return {"passed": True, "text": "Passed its check: the files are intact."}
    device = "GPU" if verdict.is_on_gpu else "CPU"
    return {"passed": True, "text": f"Passed its check: a test picture took {verdict.run_s:.1f} s on the {device}."}
