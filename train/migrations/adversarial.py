"""Keep the runs of the stage "adversarial" exportable. Only 0.13.0 had that stage, and nothing can train them on."""

from pathlib import Path
from typing import Any

STAGE = "adversarial"
RECIPE = "lite-adversarial"
SUCCESSOR = "lite-detail"

DEFAULTS = {("data", "ring"): 4096, ("loss", "feature_adversarial"): 0.0}
"""The keys that only this stage read. Runs of the other stages stored them with these values."""


def describe_removal(run: Path | None = None, step: int | None = None) -> str:
    """Return what to do instead. run: a folder of this stage. step: of its checkpoint, if it is unfinished."""
    shortened = "" if step is None else f" --set loop.steps={step}"
    command = f"osediff-video train {RECIPE} -o {run or 'RUN'}{shortened} --export NAME"
    return f"the stage {STAGE!r} was removed; train with {SUCCESSOR}, or export a stored run with `{command}`"


def drop_defaults(tables: dict[str, Any]) -> None:
    for (name, key), default in DEFAULTS.items():
        table = tables.get(name)
        if isinstance(table, dict) and table.get(key) == default:
            del table[key]


def find_refusal(tables: dict[str, Any]) -> str | None:
    """Return why a recipe that asks for this stage or sets its keys cannot train. Their defaults must be dropped."""
    if tables.get("stage") == STAGE:
        return describe_removal()
    for name, key in DEFAULTS:
        if isinstance(tables.get(name), dict) and key in tables[name]:
            return f"{name}.{key} was removed with the stage {STAGE!r}; delete it"
    return None


def convert_for_export(tables: dict[str, Any]) -> dict[str, Any]:
    """Return a stored recipe of this stage as that of an ordinary cascade, which exports the same bundle."""
    data = {key: value for key, value in tables["data"].items() if key not in ("ring", "reuse", "frames", "crop_px")}
    return tables | {
        "name": SUCCESSOR if tables["name"] == RECIPE else tables["name"],  # a shipped name does not name the export
        "stage": "generator",
        "data": data | {"shots": data["shots"] | {"count": 1}},
        "loss": {},
        "loop": tables["loop"] | {"schedule": "constant"},  # so that loop.steps can end it at its checkpoint
    }
