"""Read one TOML file into a recipe. An unknown key is an error that names the nearest known one."""

import dataclasses
import difflib
import logging
import sys
import tomllib
import typing
from pathlib import Path
from typing import Any, Literal

from image_core.errors import RecipeError
from image_core.storage.text import parse_toml, read_text
from train.migrations import adversarial
from train.migrations.recipes import migrate_recipe
from train.settings.placeholders import drop_placeholders
from train.settings.recipe import Recipe

log = logging.getLogger(__name__)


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
    if is_name and file == f"{adversarial.RECIPE}.toml":
        raise RecipeError(f"{path}: {adversarial.describe_removal()}")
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
    return build_recipe(tables, overrides, str(path))


def build_recipe(tables: dict[str, Any], overrides: tuple[str, ...], where: str) -> Recipe:
    """Apply the overrides to `tables`, and build the recipe from today's form of them. Raises RecipeError."""
    for override in overrides:
        _override(tables, override)
    tables, dropped = migrate_recipe(tables)
    if refusal := adversarial.find_refusal(tables):
        raise RecipeError(f"{where}: {refusal}")
    if dropped:  # logged as an error, because the command hides the warnings of libraries
        log.error("note: %s: ignoring %s, which training no longer supports", where, ", ".join(dropped))
    return build(Recipe, tables, where)


def read_tables(path: Path) -> dict[str, Any]:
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
        raise RecipeError(f"--set {dotted}: {error}") from error


def build[T](kind: type[T], table: Any, where: str) -> T:
    """Build a dataclass from a table, and the dataclasses in it. Raises RecipeError for what does not fit."""
    if not isinstance(table, dict):
        raise RecipeError(f"{where} must be a table, got {table!r}")
    hints = typing.get_type_hints(kind)
    for key in table:
        if key not in hints:
            near = difflib.get_close_matches(key, hints, 1, 0)
            raise RecipeError(f"{where}: unknown key {key!r}; did you mean {near[0]!r}?")
    return kind(**{key: _value(value, hints[key], f"{where}: {key}") for key, value in table.items()})


def _value(value: Any, declared: Any, where: str) -> Any:
    if isinstance(value, int) and abs(value) > sys.float_info.max:  # float() would raise OverflowError
        raise RecipeError(f"{where} is too large a number")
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
