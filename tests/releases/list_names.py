"""Print the names that the manual of a release shows, one per line: run it in a checkout of that release.

    git worktree add --detach OLD v0.14.0 && cd OLD && python HERE/list_names.py > HERE/0.14.0/names.txt

`tests/test_promises.py` checks that the current version still has them.
"""

import ast
import inspect
import re
import sys
import typing
from dataclasses import is_dataclass
from importlib import import_module
from pathlib import Path

import click

sys.path.insert(0, "")
import osediff_video
from cli.main import cli
from image_core.models.catalogue import AUTOMATIC, EMBEDDED, TIERS
from image_core.models.published import KNOWN
from image_core.networks.community.catalogue import entries
from train.settings.recipe import Recipe

IMPORT = re.compile(r"^from ((?:image_core|osediff_video|train|cli)[\w.]*) import (.+)$", re.MULTILINE)


def list_commands(command=cli, name="command"):
    """Yield every command, each of its flags, and each flag with each of its choices."""
    context = click.Context(command)
    for parameter in command.params:
        if isinstance(parameter, click.Option):
            for flag in (*parameter.opts, *parameter.secondary_opts):
                yield f"{name} {flag}"
                yield from (f"{name} {flag} {choice}" for choice in getattr(parameter.type, "choices", ()))
    if isinstance(command, click.Group):
        for word in command.list_commands(context):
            yield f"{name} {word}"
            yield from list_commands(command.get_command(context, word), f"{name} {word}")


def list_recipe_keys(table=Recipe, prefix=""):
    """Yield every key of a recipe, and each key with each of its choices."""
    for key, annotation in typing.get_type_hints(table).items():
        if is_dataclass(annotation):
            yield from list_recipe_keys(annotation, f"{prefix}{key}.")
            continue
        yield f"recipe {prefix}{key}"
        yield from (f"recipe {prefix}{key} {word}" for word in typing.get_args(annotation) if isinstance(word, str))


def list_json_keys():
    """Yield the keys of the dictionaries and events that commands can print."""
    for file in Path(inspect.getfile(import_module("cli"))).parent.glob("**/*.py"):
        if "web_ui" in file.parts or file.name == "flags.py":  # neither prints JSON
            continue
        for node in ast.walk(ast.parse(file.read_text(encoding="utf-8"))):
            if isinstance(node, ast.Dict):
                keys = [str(key.value) for key in node.keys if isinstance(key, ast.Constant)]
                yield from (f"json {key}" for key in keys if key.isidentifier())
            elif isinstance(node, ast.Call) and ast.unparse(node.func).endswith("event"):
                yield from (f"json {keyword.arg}" for keyword in node.keywords if keyword.arg)


def list_models():
    bundled = [path.name for path in EMBEDDED.iterdir()]
    return [f"model {name}" for name in (*bundled, *AUTOMATIC, *TIERS, *KNOWN, *entries())]


def list_parameters(prefix, function):
    """Yield each parameter, after its position if it has one."""
    parameters = [one for one in inspect.signature(function).parameters.values() if one.name != "self"]
    for position, parameter in enumerate(parameters):
        yield f"{prefix} {parameter.name}"
        if parameter.kind is parameter.POSITIONAL_OR_KEYWORD:
            yield f"{prefix} {position} {parameter.name}"


def list_python_names(module, name):
    """Yield an importable name, with its parameters or members."""
    prefix = f"python {module} {name}"
    thing = getattr(import_module(module), name)
    yield prefix
    if inspect.isfunction(thing):
        yield from list_parameters(prefix, thing)
    if not inspect.isclass(thing):
        return
    ours = [base for base in thing.__mro__ if not base.__module__.startswith(("builtins", "torch", "abc"))]
    for base in ours:
        for member in {*vars(base), *inspect.get_annotations(base)}:
            if member.startswith("_") and member not in ("__init__", "__call__"):
                continue
            if member != "__init__":
                yield f"{prefix}.{member}"
            method = getattr(thing, member, None)
            if inspect.isfunction(method) and not (member == "__init__" and is_dataclass(thing)):
                yield from list_parameters(f"{prefix}.{member}", method)


def select_shown(names, text):
    """Return the names of which the text has every word. The first word of a name only says what it is."""
    words = {"osediff_video", "__init__", "__call__", *re.findall(r"[\w-]+", text), *re.findall(r"\w+", text)}
    return {name for name in names if all(word in words or word.isdigit() for word in re.split(r"[ .]", name)[1:])}


def extract_code(page):
    """Return the code blocks and code spans of a page."""
    return " ".join(re.findall(r"```.*?```|`[^`]+`", page, re.DOTALL))


def list_shown_names():
    pages = [path.read_text(encoding="utf-8") for path in (Path("README.md"), *Path("docs").glob("*.md"))]
    code = " ".join(map(extract_code, pages))
    shown = select_shown({*list_commands(), *list_recipe_keys(), *list_json_keys(), *list_models()}, code)
    reference = "\n".join(page for page in pages if "docs/make_python.py`. -->" in page)
    for name in osediff_video.__all__:
        section = reference.partition(f"### `{name}`")[2].partition("\n##")[0]
        shown |= select_shown({*list_python_names("osediff_video", name)}, f"{name} {extract_code(section)}")
    for page in pages:
        for module, names in IMPORT.findall(page):
            for name in names.split(", "):
                shown |= select_shown({*list_python_names(module, name)}, extract_code(page))
    return sorted(shown)


if __name__ == "__main__":
    sys.stdout.write("\n".join(list_shown_names()) + "\n")
