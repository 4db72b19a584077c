"""Convert the tables of a recipe to today's form.

A checkpoint stores every key of its recipe, and unknown keys are refused. So a key that is removed or renamed needs an
entry here, or no stored run can resume.
"""

import copy
from typing import Any

from train.migrations import adversarial

REMOVED_LOSSES = ("spared", "honest", "pattern", "min_contrast", "reconstruction")
DISCRIMINATOR_LOSSES = ("adversarial", "feature_matching")
RENAMED_DEGRADATIONS = {"film": "video"}


def migrate_recipe(tables: dict[str, Any]) -> tuple[dict[str, Any], list[str]]:
    """Return a recipe's tables in today's form, and the names of the dropped keys that had an effect.

    The tables are not checked yet. A value of the wrong type stays, and is reported when the recipe is built.
    """
    tables = copy.deepcopy(tables)
    adversarial.drop_defaults(tables)
    dropped = []
    data = tables.get("data")
    if isinstance(data, dict):
        pool = data.pop("pool", None)
        if isinstance(pool, dict) and pool.get("shards"):  # without shards, there was no pool
            dropped.append("data.pool")
        mixture = data.get("mixture")
        if isinstance(mixture, dict):
            data["mixture"] = {RENAMED_DEGRADATIONS.get(name, name): share for name, share in mixture.items()}
    is_cascade = tables.get("model") == "cascade"
    loss = tables.get("loss")
    if isinstance(loss, dict):
        dropped += _drop_losses(loss, is_cascade)
    if is_cascade:
        dropped += _drop_distillation(tables)
    return tables, dropped


def _drop_losses(loss: dict[str, Any], is_cascade: bool) -> list[str]:
    dropped = [name for name in REMOVED_LOSSES if loss.pop(name, 0)]
    if loss.pop("low_band", 0) and is_cascade:  # the other models stored its default, and did not read it
        dropped.append("low_band")
    if loss.pop("discriminator", "colour") != "colour":
        dropped.append("discriminator")
    for name in DISCRIMINATOR_LOSSES:
        if is_cascade and loss.get(name):
            del loss[name]
            dropped.append(name)
    return [f"loss.{name}" for name in dropped]


def _drop_distillation(tables: dict[str, Any]) -> list[str]:
    """Remove VSD from a cascade, with its prior and the rank of its critic."""
    vsd = tables.get("vsd")
    if not isinstance(vsd, dict) or not vsd.get("weight"):
        return []
    del tables["vsd"]
    tables.pop("lora", None)
    if isinstance(tables.get("start"), dict):
        tables["start"].pop("prior", None)
    return ["vsd.weight"]
