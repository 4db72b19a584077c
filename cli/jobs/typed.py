"""Read what people type as they mean it: numbers, choices, and names of files."""

import os
import re
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

import click

from osediff_video.files.suffixes import is_media


def number_words(value: Any) -> Any:
    """Return "0,6", "60%" or "2x" as the number that `float` reads; anything else as it is."""
    words = value.strip().lower() if isinstance(value, str) else ""
    match = re.fullmatch(r"x?\s*([\d.,]+)\s*([x×%]?)", words, re.ASCII)
    if match is None or match[1].count(",") > 1 or {",", "."} <= set(match[1]):
        return value
    plain = match[1].replace(",", ".")
    try:
        return str(float(plain) / 100) if match[2] == "%" else plain
    except ValueError:
        return value


class Number(click.types.FloatParamType):
    """Read a number in any of the usual spellings."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        return super().convert(number_words(value), param, ctx)


class NumberRange(click.FloatRange):
    """Read a number within bounds in any of the usual spellings."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        return super().convert(number_words(value), param, ctx)


class SlashedPath(click.Path):
    """Read a path, and remember a slash at its end, which `Path` drops: see `names_folder`."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        if ctx is not None and isinstance(value, str) and value.endswith(("/", os.sep)):
            ctx.meta.setdefault("folders", set()).add(Path(value))
        return super().convert(value, param, ctx)


def names_folder(path: Path) -> bool:
    """Return whether a path is a folder, or was typed as one, with a slash at its end."""
    ctx = click.get_current_context(silent=True)
    return path.is_dir() or (ctx is not None and path in ctx.meta.get("folders", ()))


def as_typed(kind: Any) -> Any:
    """Return the type of an option, forgiving in how its values are spelled."""
    if kind is float:
        return Number()
    if isinstance(kind, click.Choice):
        return click.Choice(kind.choices, case_sensitive=False)
    if type(kind) is click.Path:
        slashed = SlashedPath()
        vars(slashed).update(vars(kind))
        return slashed
    if type(kind) is click.FloatRange:
        return NumberRange(kind.min, kind.max, kind.min_open, kind.max_open, kind.clamp)
    return kind


def as_meant(argument: str) -> str:
    """Return an argument with the name of a file in it as the system knows it.

    That is one after file://, one with ~ for the home (which the shell leaves alone in quotes and after =), one in
    quotes of its own, and one that begins with a dash.
    """
    is_dashed = re.match(r"-[^-]", argument) is not None  # -oNAME is an option with its value
    if is_dashed and (Path(argument).is_file() or (argument[1] != "o" and is_media(Path(argument)))):
        return f"./{argument}"
    option, equals, value = argument.partition("=") if argument.startswith("--") else ("", "", argument)
    if value[:1] in ("'", '"') and value[:1] == value[-1:] and len(value) > 2 and not Path(value).exists():
        inner = value[1:-1]
        value = inner if is_media(Path(inner)) or Path(inner).exists() else value
    if value.lower().startswith("file://"):
        from urllib.request import url2pathname  # a fifth of the time of --help

        value = url2pathname(urlsplit(value).path) if os.name == "nt" else unquote(urlsplit(value).path)
    if re.match(r"~(/|\\|$)", value):
        value = os.path.expanduser(value)  # noqa: PTH111 - a text stays one
    return f"{option}{equals}{value}"
