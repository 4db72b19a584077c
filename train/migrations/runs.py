"""Convert the checkpoint of a training run to today's form. A run keeps its progress, but trains as runs do today."""

from typing import Any

from train.migrations import adversarial
from train.migrations.recipes import migrate_recipe

SAMPLING_KEYS = ("data.enlarge", "data.whole")
FACE_KEYS = ("data.mixture.heavy", "data.mixture.face", "data.turns", "vsd.negative_prompt")
"""The shipped recipes changed these keys in 0.10.0; only sd21-face changed the second group."""

UNRECORDED = {"prompts": None, "data": "", "scale": None}
"""Checkpoints have these entries since 0.10.0."""


def migrate_run(content: dict[str, Any]) -> dict[str, Any]:
    """Return the content of a checkpoint in today's form, with three entries that are not stored.

    "free_keys": the recipe keys that may differ from the checkpoint's, because the shipped recipes have changed.
    "notes": the lines that tell the user what changes when the run resumes.
    "removed_recipe": the recipe as it was stored if its stage is gone, else None. Such a run can only be exported.
    """
    stored = content["recipe"]
    is_removed = stored["stage"] == adversarial.STAGE
    recipe, dropped = migrate_recipe(adversarial.convert_for_export(stored) if is_removed else stored)
    recipe.setdefault("lora", {"freeze_base": False})  # the table is new in 0.8.0
    is_before_0_10 = "prompts" not in content
    is_before_0_11 = "mesh" not in stored["loss"]

    free_keys: list[str] = []
    if is_before_0_10:
        free_keys += SAMPLING_KEYS
        if recipe["model"] == "sd21":
            free_keys += FACE_KEYS
    if is_before_0_11 and recipe["data"]["most_bad"] == 20:  # the default then; today's depends on the set's size
        recipe["data"]["most_bad"] = None

    changes = []
    if is_before_0_11 and recipe["model"] == "cascade":
        changes.append("with today's sampling and losses")
    elif is_before_0_10:
        changes.append("with today's sampling")
    if dropped:
        changes.append(f"without {', '.join(dropped)}")
    notes = [f"note: an earlier release started this run; it resumes {' and '.join(changes)}"] if changes else []
    unstored = {"free_keys": free_keys, "notes": notes, "removed_recipe": stored if is_removed else None}
    return UNRECORDED | content | {"recipe": recipe} | unstored
