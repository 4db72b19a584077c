"""List what a release offers: run it in a checkout of that release, and keep what it prints.

    git worktree add --detach OLD v0.2.0 && cd OLD && python HERE/list_offers.py > HERE/0.2.0/offers.json

Commands with their options and choices, words of recipes, names in JSON and CSV, models, and the public functions and
classes with their parameters and the positions of these. `test_promises.py` holds every later version to it.
"""

import ast
import importlib
import inspect
import json
import sys
import typing
from collections.abc import Iterator
from dataclasses import is_dataclass
from pathlib import Path
from typing import Any

sys.path.insert(0, "")

NOT_REPORTED = {
    "help_option_names", "draws", "flow", "pipe_format", "seed", "temporal_strength", "markup", "no_wrap", "highlight",
}  # fmt: skip
"""Keys of tables that a release used internally and never printed as JSON."""


def commands(group: Any, context: Any, before: str = "") -> Iterator[tuple[str, dict[str, list[str]]]]:
    """Yield every command with its options, each with its choices."""
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        if hasattr(command, "list_commands"):
            yield from commands(command, context, f"{before}{name} ")
            continue
        names = {
            flag: list(getattr(parameter.type, "choices", ()))
            for parameter in command.params
            for flag in (*parameter.opts, *parameter.secondary_opts)
            if flag.startswith("-")
        }
        yield before + name, names


def recipe_words(kind: type, before: str = "") -> Iterator[tuple[str, list[str]]]:
    """Yield every key of a recipe with its choices."""
    for name, declared in typing.get_type_hints(kind).items():
        if is_dataclass(declared):
            yield from recipe_words(typing.cast(type, declared), f"{before}{name}.")
        else:
            yield before + name, [word for word in typing.get_args(declared) if isinstance(word, str)]


def reported(folder: Path) -> set[str]:
    """Return the names in what commands report: of events, and of tables that become JSON."""
    names: set[Any] = set()
    for file in folder.rglob("*.py"):
        for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Dict):
                names |= {
                    key.value for key in node.keys if isinstance(key, ast.Constant) and isinstance(key.value, str)
                }
            elif isinstance(node, ast.Call) and getattr(node.func, "attr", getattr(node.func, "id", "")) == "event":
                names |= {word.arg for word in node.keywords if word.arg}
    return {name for name in names if isinstance(name, str) and name.isidentifier()} - NOT_REPORTED


def public_names() -> dict[str, list[str]]:
    """Return the names that `osediff_video` documents, each with its parameters or fields."""
    package = importlib.import_module("osediff_video")
    things = {name: getattr(package, name) for name in getattr(package, "__all__", ())}
    return {
        name: list(inspect.signature(thing).parameters) if callable(thing) and not is_error(thing) else []
        for name, thing in things.items()
    }


def positions() -> dict[str, list[str]]:
    """Return the parameters that can be passed by position, for each public function and dataclass."""
    package = importlib.import_module("osediff_video")
    things = {name: getattr(package, name) for name in getattr(package, "__all__", ())}
    things = {name: thing for name, thing in things.items() if inspect.isfunction(thing) or is_dataclass(thing)}
    if hasattr(package, "Upscaler"):  # made by load_upscaler: only calling it is public
        things["Upscaler.__call__"] = package.Upscaler.__call__
    return {
        name: [each.name for each in inspect.signature(thing).parameters.values() if each.kind < each.VAR_POSITIONAL]
        for name, thing in things.items()
    }


def is_error(thing: Any) -> bool:
    return isinstance(thing, type) and issubclass(thing, Exception)


def offers() -> dict[str, Any]:
    """Return all of it for the version in the working folder."""
    import click

    from cli.main import cli
    from train.settings.recipe import Recipe

    return {
        "commands": dict(commands(cli, click.Context(cli))),
        "recipe": dict(recipe_words(Recipe)),
        "reported": sorted(reported(Path("cli"))),
        "models": sorted(path.parent.name for path in Path("image_core/weights").glob("*/bundle.json")),
        "public": public_names(),
        "positions": positions(),
    }


if __name__ == "__main__":
    sys.stdout.write(json.dumps(offers(), indent=1) + "\n")
