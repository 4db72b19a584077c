"""Provide the tables of retired recipes, and keep released commands working with recipes that have changed."""

import tomllib
from pathlib import Path
from typing import Any

TABLES = tomllib.loads(Path(__file__).with_suffix(".toml").read_text(encoding="utf-8"))
RETIRED = sorted(TABLES.keys() - {"base"})
RENAMED = {"lite": "lite-one-stage"}


def retired_recipe(name: str) -> dict[str, Any]:
    """Return the tables of a recipe of `RETIRED`, as its file had them."""
    own = dict(TABLES[name])
    parent = retired_recipe(own.pop("extends")) if "extends" in own else {}
    return merged(parent, own) | {"name": name}


def drop_newer_mixture(name: str, tables: dict[str, Any], overridden: set[str]) -> None:
    """Let `--set data.mixture.KIND=SHARE` give the whole mixture of sd21-face, which had none up to 0.9.0."""
    if name == "sd21-face" and any(key.startswith("data.mixture.") for key in overridden):
        del tables["data"]["mixture"]


def merged(base: dict[str, Any], changes: dict[str, Any]) -> dict[str, Any]:
    result = dict(base)
    for key, value in changes.items():
        inherited = {} if key == "mixture" else base.get(key, {})
        result[key] = merged(inherited, value) if isinstance(value, dict) else value
    return result
