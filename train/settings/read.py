"""Read one TOML file into a recipe. An unknown key is an error that names the nearest known one."""

import dataclasses
import difflib
import logging
import tomllib
import typing
from pathlib import Path
from typing import Any, Literal, TypeVar

from image_core.errors import RecipeError
from image_core.storage.text import parse_toml, read_text
from train.migrations.recipes import RENAMED, RETIRED, drop_newer_mixture, retired_recipe
from train.settings.data import DataConfig
from train.settings.placeholders import drop_placeholders
from train.settings.recipe import Recipe

T = TypeVar("T")

FORMER_DAMAGES = {"film": "video"}
"""Words of 0.1.0 for degradations in data.mixture."""

SHIPPED = Path(__file__).parents[1] / "recipes"
DATA_SOURCES = {"data.folder", "data.lists", "data.clips"}


def find_recipe(path: Path) -> Path:
    """Return a recipe's file: by its path, or one of the package by its name. Raises RecipeError."""
    if path.is_file():
        return path
    file = f"{path.name.lower().removesuffix('.toml')}.toml"
    is_name = path.parent in (Path(), Path("train/recipes"), SHIPPED)  # also outside the repository
    if is_name and (SHIPPED / file).is_file():
        return SHIPPED / file
    if is_name and (former := file.removesuffix(".toml")) in (*RETIRED, *RENAMED):
        return SHIPPED / f"{former}.toml"  # no file: see `read_tables`
    names = sorted(recipe.stem for recipe in SHIPPED.glob("*.toml"))
    near = difflib.get_close_matches(path.stem, names, 1)
    hint = f"did you mean {near[0]!r}?" if near else f"expected a TOML file, or one of {', '.join(names)}"
    raise RecipeError(f"{path}: cannot read this recipe: no such file; {hint}")


def load_recipe(path: Path, overrides: tuple[str, ...] = ()) -> Recipe:
    """Read a recipe. overrides: `section.key=value`, the value in TOML. Raises RecipeError for anything unknown."""
    path = find_recipe(path)
    tables = read_tables(path)
    keys = {override.partition("=")[0] for override in overrides}
    is_shipped = path.resolve().parent == SHIPPED.resolve()
    if (is_shipped or keys & DATA_SOURCES) and isinstance(tables.get("data"), dict):
        tables["data"].pop("licence", None)  # it describes other files than this run reads
    if is_shipped and keys & DATA_SOURCES:
        drop_placeholders(tables["data"], keys)
    if is_shipped:
        drop_newer_mixture(path.stem, tables, keys)
    for override in overrides:
        _override(tables, override)
    return build(Recipe, tables, str(path))


def read_tables(path: Path) -> dict[str, Any]:
    if not path.is_file():
        logging.getLogger(__name__).error(  # the command hides the warnings of libraries
            "note: the recipe %s is retired; lite-detail trains a new x4 model", path.stem
        )
        return read_tables(path.with_stem(RENAMED[path.stem])) if path.stem in RENAMED else retired_recipe(path.stem)
    try:
        return parse_toml(read_text(path))
    except (OSError, ValueError) as error:
        raise RecipeError(f"{path}: cannot read this recipe: {error}") from error


def _override(tables: dict[str, Any], override: str) -> None:
    dotted, equals, text = override.partition("=")
    *sections, key = dotted.split(".")
    if not equals or not all((*sections, key)):
        raise RecipeError(f"--set {override}: expected SECTION.KEY=VALUE")
    for section in sections:
        tables = tables.setdefault(section, {})
        if not isinstance(tables, dict):
            raise RecipeError(f"--set {override}: {section} is a value, not a table")
    try:
        tables[key] = parse_toml(f"value = {text}")["value"]
    except tomllib.TOMLDecodeError:
        tables[key] = text  # a bare word is a string
    except ValueError as error:
        raise RecipeError(f"--set {dotted}: {str(error).removeprefix('line 1: ')}") from error


def build(kind: type[T], table: Any, where: str) -> T:
    """Build a dataclass from a table, and the dataclasses in it. Raises RecipeError for what does not fit."""
    if not isinstance(table, dict):
        raise RecipeError(f"{where} must be a table, got {table!r}")
    hints = typing.get_type_hints(kind)
    for key in table:
        if key not in hints:
            near = difflib.get_close_matches(key, hints, 1, 0)
            raise RecipeError(f"{where}: unknown key {key!r}; did you mean {near[0]!r}?")
    if kind is DataConfig and isinstance(mixture := table.get("mixture"), dict):
        table = table | {"mixture": {FORMER_DAMAGES.get(name, name): chance for name, chance in mixture.items()}}
    return kind(**{key: _value(value, hints[key], f"{where}: {key}") for key, value in table.items()})


def _value(value: Any, declared: Any, where: str) -> Any:
    if dataclasses.is_dataclass(declared):
        return build(typing.cast(type, declared), value, where)
    origin, inner = typing.get_origin(declared), typing.get_args(declared)
    if type(None) in inner:  # TOML cannot say None, but a checkpoint can
        return None if value is None else _value(value, inner[0], where)
    if origin is Literal:
        if value not in inner:
            raise RecipeError(f"{where} must be one of {', '.join(map(repr, inner))}, got {value!r}")
        return value
    if origin is tuple and isinstance(value, list | tuple):
        kinds = [inner[0]] * len(value) if inner[-1] is Ellipsis else inner
        if len(kinds) == len(value):
            return tuple(_value(item, kind, where) for item, kind in zip(value, kinds, strict=True))
    elif origin is dict and isinstance(value, dict):
        return {key: _value(item, inner[1], f"{where}.{key}") for key, item in value.items()}
    elif declared is float and isinstance(value, int | float) and not isinstance(value, bool):
        return float(value)
    elif type(value) is declared:
        return value
    raise RecipeError(f"{where} must be {getattr(declared, '__name__', declared)}, got {value!r}")
