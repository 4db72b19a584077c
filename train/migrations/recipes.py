"""Convert the tables of a recipe to today's form.

A checkpoint stores every key of its recipe, and unknown keys are refused. So a key that is removed or renamed needs an
entry here, or no stored run can resume.
"""

import copy
from typing import Any

REMOVED_LOSSES = ("spared", "honest", "pattern")
RENAMED_DEGRADATIONS = {"film": "video"}


def migrate_recipe(tables: dict[str, Any]) -> tuple[dict[str, Any], list[str]]:
    """Return a recipe's tables in today's form, and the names of the dropped keys that had an effect.

    The tables are not checked yet. A value of the wrong type stays, and is reported when the recipe is built.
    """
    tables = copy.deepcopy(tables)
    dropped = []
    data = tables.get("data")
    if isinstance(data, dict):
        pool = data.pop("pool", None)
        if isinstance(pool, dict) and pool.get("shards"):  # without shards, there was no pool
            dropped.append("data.pool")
        mixture = data.get("mixture")
        if isinstance(mixture, dict):
            data["mixture"] = {RENAMED_DEGRADATIONS.get(name, name): share for name, share in mixture.items()}
    loss = tables.get("loss")
    if isinstance(loss, dict):
        for name in REMOVED_LOSSES:
            if loss.pop(name, 0):
                dropped.append(f"loss.{name}")
    return tables, dropped
