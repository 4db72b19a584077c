"""Provide the tables of retired recipes."""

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


def merged(base: dict[str, Any], changes: dict[str, Any]) -> dict[str, Any]:
    result = dict(base)
    for key, value in changes.items():
        inherited = {} if key == "mixture" else base.get(key, {})
        result[key] = merged(inherited, value) if isinstance(value, dict) else value
    return result
