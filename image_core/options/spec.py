"""Declare an option once, as a field of a dataclass. Standard library only, so that `--help` is instant.

The flag, the preset and scene keys, the job's record, the reference and the web UI's control are derived from it.
"""

import math
import os
import re
import sys
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import MISSING, dataclass, field, fields
from decimal import Decimal
from fractions import Fraction
from functools import cache
from numbers import Real
from os import PathLike
from types import NoneType
from typing import Any, Literal, Union, cast, get_args, get_origin

from image_core.options.arguments import is_of_kind
from image_core.options.needs import Need

Kind = Literal["bool", "number", "choice", "text"]

OUTPUT = "Output"
SIZE = "Size and range"
MODEL = "Model"
RESTORATION = "Restoration"
PICTURE = "Picture"
READING = "Input"
TEMPORAL = "Temporal consistency"
ENCODING = "Encoding"
LOADING = "Speed and memory"
UNCERTAINTY = "Uncertainty"


@dataclass(frozen=True, kw_only=True)
class OptionSpec:
    """Describe one option, for programs that build an interface to it.

    name, owner, default: the field, its class and its default.
    kind: "bool", "number", "choice" or "text", from the type of the field.
    integer, optional, auto: whether it is a whole number, accepts None, accepts "auto".
    choices: the values of a choice; for a text, keywords to suggest.
    range, exclusive: lowest and highest number, and whether these two themselves are refused.
    help, unset: what it does, and what None means.
    label, group: its name in an interface, and the heading that it stands under.
    rare, web, short_help: whether it is folded away, shown in the web UI, shown by `--help`.
    flag, metavar: its name on the command line, and the form of its value.
    commands: the only commands that have the flag; None is all that take its class.
    images: it applies to single images too.
    needs: what it needs of a model; the first that is not met decides.
    diffusion: it is a setting of the model, and only diffusion models have it.
    stage, uses_cuts: what the stage does that it turns on, and whether that stage has to know the scene changes; of
        a number that may be auto, only auto does.
    ignored_if: it has no effect when one of these options has that value.
    in_presets, per_scene: a preset may set it; a `--shots` file may set it.
    recorded: it decides the result, so a job resumes only with the same value.
    before: the value that gives the result of releases without it.
    convert: turns typed text into its value, or raises ValueError.
    bare: the value of its flag alone, and of True; None where a value must be given.
    """

    name: str
    owner: type
    default: Any
    kind: Kind
    integer: bool
    optional: bool
    auto: bool
    choices: tuple[str, ...]
    range: tuple[float, float] | None = None
    exclusive: bool = False
    help: str
    unset: str = ""
    label: str
    group: str = PICTURE
    rare: bool = False
    web: bool = True
    short_help: bool = False
    flag: str
    metavar: str = ""
    commands: tuple[str, ...] | None = None
    images: bool = False
    needs: tuple[Need, ...] = ()
    diffusion: bool = False
    stage: str = ""
    uses_cuts: bool = False
    ignored_if: Mapping[str, Any] = field(default_factory=dict, hash=False)
    in_presets: bool = True
    per_scene: bool = False
    recorded: bool = True
    before: Any
    convert: Callable[[str], Any] | None = None
    bare: Any = None

    def parse(self, value: Any) -> Any:
        """Return typed text, or a value of JSON or TOML, as the field holds it. Raises ValueError."""
        value = float(value) if isinstance(value, Decimal) else self._read_switch(value)
        word = value.strip().lower() if isinstance(value, str) else None
        if self.optional and (value is None or (word == "none" and word in self.choices)):
            return None
        if word in self.choices or (word == "auto" and self.auto):
            value = word
        elif word is not None and self.kind == "number":
            with suppress(ValueError):
                value = int(word) if self.integer else float(word.replace(",", "."))
        elif self.convert and isinstance(value, Real) and not isinstance(value, bool):
            value = str(value)
        kinds: dict[str, Any] = {"bool": bool, "number": int if self.integer else Real, "choice": str, "text": str}
        is_exact = isinstance(value, kinds[self.kind]) and isinstance(value, bool) == (self.kind == "bool")
        if not is_exact and not (self.auto and value == "auto"):
            raise self._refusal(value)
        if isinstance(value, int) and abs(value) > sys.float_info.max:  # it would overflow where it is used
            raise self._refusal(value)
        return self.checked(value)

    def checked(self, value: Any) -> Any:
        """Return a value of the field, converted if it is text. Raises ValueError for one out of range."""
        value = self._read_switch(value)
        if value is None and self.optional:
            return None
        if not self._has_type(value):
            raise self._refusal(value)
        if isinstance(value, PathLike):
            return os.fspath(value)
        if self.convert and (isinstance(value, str) or self._holds_text):
            try:
                return self.convert(str(value))
            except ValueError as error:
                raise ValueError(str(error) if str(error).startswith(self.name) else f"{self.name}: {error}") from error
        if self.kind == "choice" and value not in self.choices:
            raise self._refusal(value)
        if self.kind == "number" and self.range and not (self.auto and value == "auto"):
            if self.auto and (isinstance(value, bool) or not isinstance(value, int if self.integer else Real)):
                raise self._refusal(value)
            least, most = self.range
            if not (least < value < most if self.exclusive else least <= value <= most) or value == math.inf:
                words = f"{'auto or a number ' * self.auto}{self._range_words}"
                raise ValueError(f"{self.name} must be {words}, got {value}".removesuffix(".0"))
        return value

    def list_needs(self, value: Any) -> list[Need]:
        """Return what a value needs of a model. The default needs nothing."""
        if not self.needs or value == self.default:
            return []
        return [need for need in self.needs if not need.only or value in need.only]

    def words(self, value: Any) -> list[str]:
        """Return the words of the command line that set this value; none for None, unless a keyword means it."""
        if value is None:
            return [self.flag, "none"] if "none" in self.choices else []
        if self.kind == "bool":
            return [self.flag if value else f"--no-{self.flag[2:]}"]
        if isinstance(value, Fraction) and Fraction(str(float(value))) == value:
            value = float(value)
        return [self.flag, str(value).removesuffix(".0") if isinstance(value, float) else str(value)]

    def _has_type(self, value: Any) -> bool:
        if self.kind == "bool":
            return is_of_kind(value, bool)
        if self.kind == "number":
            return is_of_kind(value, float) or (self.auto and isinstance(value, str) and value == "auto")
        if isinstance(self.default, Mapping):
            return isinstance(value, Mapping)
        takes_numbers = self.convert is not None or int in get_args(self._annotation)
        return isinstance(value, str | PathLike) or (takes_numbers and is_of_kind(value, float))

    def _read_switch(self, value: Any) -> Any:
        if self.bare is None or not isinstance(value, bool):
            return value
        return self.bare if value else self.default

    @property
    def _holds_text(self) -> bool:
        """Return whether the field is a string, as which a number has to be converted too."""
        return self._annotation in (str, str | None)

    @property
    def _annotation(self) -> Any:
        return cast(Any, self.owner).__dataclass_fields__[self.name].type

    @property
    def _range_words(self) -> str:
        least, most = self.range or (-math.inf, math.inf)
        if most == math.inf:
            return f"{'above' if self.exclusive else 'at least'} {least:g}"
        return f"above {least:g} and below {most:g}" if self.exclusive else f"from {least:g} to {most:g}"

    def _refusal(self, value: Any) -> ValueError:
        number = "a whole number" if self.integer else "a number"
        expected = {
            "bool": "true or false",
            "number": f"auto or {number} {self._range_words}" if self.auto else number,
            "choice": f"one of {', '.join(self.choices)}",
            "text": "a dict" if isinstance(self.default, Mapping) else "a string",
        }
        return ValueError(f"{self.name} must be {expected[self.kind]}, got {value!r:.60}")


def option(default: Any, *, help: str, **facts: Any) -> Any:
    """Return the field of an option. facts: further fields of `OptionSpec`."""
    given: dict[str, Any] = {"default_factory": default.copy} if isinstance(default, dict) else {"default": default}
    return field(**given, metadata={"option": {"help": help, **facts}})


@cache
def specs_of(owner: type) -> tuple[OptionSpec, ...]:
    """Return the options of a dataclass, in the order of its fields."""
    specs = []
    for one in (one for one in fields(owner) if "option" in one.metadata):
        facts = one.metadata["option"]
        default = one.default if one.default_factory is MISSING else one.default_factory()
        members = get_args(one.type) if get_origin(one.type) is Union else (one.type,)
        words = tuple(word for member in members if get_origin(member) is Literal for word in get_args(member))
        is_number = (int in members or float in members) and str not in members
        kind = "bool" if bool in members else "number" if is_number else "choice" if words else "text"
        keywords = tuple(word for word in facts.get("metavar", "").split("|") if word.isalpha() and word.islower())
        choices = facts.get("choices", words if kind == "choice" else keywords)
        derived = {
            "kind": kind, "integer": is_number and float not in members, "optional": NoneType in members,
            "auto": "auto" in (*words, *choices), "choices": choices, "label": one.name.replace("_", " ").capitalize(),
            "flag": f"--{one.name.replace('_', '-')}", "before": default, "images": getattr(owner, "for_images", False),
        }  # fmt: skip
        derived["diffusion"] = derived["images"] and any(need.is_latent for need in facts.get("needs", ()))
        specs.append(OptionSpec(name=one.name, owner=owner, default=default, **(derived | facts)))
    return tuple(specs)


def check_options(options: Any) -> None:
    """Check each option of a frozen dataclass, and convert those that were given as text. Raises ValueError."""
    owner: type = type(options)
    for spec in specs_of(owner):
        value = getattr(options, spec.name)
        if value is not spec.default:  # a call copies its options dozens of times
            object.__setattr__(options, spec.name, spec.checked(value))


def documented[T](owner: type[T]) -> type[T]:
    """Append the help of each option to the docstring of its class, with field names in place of flags."""
    specs = specs_of(cast(type, owner))
    names = {spec.flag: spec.name for spec in specs}

    def in_python(text: str) -> str:
        return re.sub(r"--[a-z][a-z-]*", lambda flag: f"`{names.get(flag[0], flag[0][2:].replace('-', '_'))}`", text)

    lines = []
    for spec in specs:
        text = spec.help[0].lower() + spec.help[1:] if spec.help[1].islower() else spec.help
        facts = [f"One of {', '.join(map(repr, spec.choices))}."] if spec.kind == "choice" else []
        facts += [f"{spec._range_words.capitalize()}{', or auto' * spec.auto}."] if spec.range else []
        facts += [f"None: {spec.unset}."] if spec.unset and spec.optional else []
        facts += ["Can be set per scene."] if spec.per_scene else []
        lines.append(f"{spec.name}: {in_python(' '.join([text, *facts]))}")
    head, _, rest = (owner.__doc__ or "").partition("\n\n")
    is_list = re.match(r"\s*\w+: ", rest)  # of fields that are no options
    owner.__doc__ = "\n".join([head, "", *lines, rest if is_list else f"\n{rest}"]).rstrip()
    return owner
