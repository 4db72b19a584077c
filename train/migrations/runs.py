"""Let the runs of earlier releases go on. Up to 0.9.0 they drew files with replacement and had no tags."""

from collections.abc import Mapping
from typing import Any

NEW_KEYS = ("data.enlarge", "data.whole")
FACE_KEYS = ("data.mixture.heavy", "data.mixture.face", "data.turns", "vsd.negative_prompt")
"""What else the recipe sd21-face has changed since."""


def is_older_run(content: Mapping[str, Any]) -> bool:
    return "prompts" not in content


def list_updated_keys(settings: dict[str, Any]) -> set[str]:
    """Return the keys in which an older run may differ from today's recipe. settings: that recipe, by dotted keys."""
    return {*NEW_KEYS, *(FACE_KEYS if settings["data.whole"] else ())}


def describe_update(content: dict[str, Any], enlarge: str, whole: bool) -> list[str]:
    """Return a note on what changes when the run of a checkpoint goes on. enlarge, whole: of today's [data]."""
    recipe = content["recipe"]
    if recipe["model"] == "cascade" and "mesh" not in recipe["loss"]:
        return ["note: an earlier release started this run; it goes on with today's sampling and losses"]
    data = recipe["data"]
    has_shots = data.get("shots", {}).get("count")
    if not is_older_run(content) or (has_shots and not data["clips"]):
        return []
    changes = ["shots from the whole of each video" if has_shots else "files in shuffled epochs"]
    if enlarge == "random":
        changes.append("a random upscaling filter")
    if whole:
        changes.append("whole portraits with the face recipe's degradation, rotations and negative prompt")
    return [f"note: an earlier release started this run; it goes on with today's sampling: {', '.join(changes)}"]
