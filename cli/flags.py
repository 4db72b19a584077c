"""Derive the flags of commands from the fields of `UpscaleOptions`, `VideoOptions` and `Encoding`."""

import math
from collections.abc import Iterable
from typing import Any

import click

from cli.help import option, together
from cli.jobs.mistakes import Scale, refuse_factor
from cli.jobs.typed import number_words
from cli.jobs.value_types import EncoderOption
from cli.presets import yield_to_scale
from image_core.options.spec import OptionSpec
from image_core.options.upscale import MAX_SCALE, MIN_SCALE
from osediff_video.options.specs import option_specs

SPECS = {spec.name: spec for spec in option_specs()}


class SpecValue(click.ParamType):
    """Read a value as its option does."""

    def __init__(self, spec: OptionSpec) -> None:
        self.spec, self.name = spec, spec.kind

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        try:
            return self.spec.parse(number_words(value) if self.spec.kind == "number" else value)
        except ValueError as error:
            self.fail(str(error).removeprefix(f"{self.spec.name}: "), param, ctx)


def crop_words(_: click.Context, __: click.Parameter, words: str | None) -> str | None:
    """Return a crop as `VideoOptions` takes it; "none" overrides that of a preset."""
    return None if words is None or words.lower() in ("none", "off") else words.strip().lower()


def read_size(ctx: click.Context, param: click.Parameter, size: str | None) -> str | None:
    """Return the size that applies. Raises BadParameter for a factor."""
    refuse_factor(size or "")
    return yield_to_scale(ctx, param, size)


def encoder_preset(_: click.Context, __: click.Parameter, name: str | None) -> str | None:
    """Return the name of an encoder's preset. Raises BadParameter for one of ours."""
    if name is not None:
        from osediff_video.planning.presets import preset_names

        if name.lower() in preset_names():
            raise click.BadParameter(f"{name} is no preset of an encoder; write --preset-file {name}")
    return name


ON_THE_COMMAND_LINE: dict[str, dict[str, Any]] = {
    "scale": {"default": None, "show_default": False, "type": Scale(MIN_SCALE, MAX_SCALE)},  # the model advises one
    "size": {"callback": read_size},
    "tile_px": {"type": click.IntRange(128)},  # the overlap has no flag
    "crop": {"callback": crop_words},
    "preset": {"callback": encoder_preset, "help": "Encoder speed preset, such as slow. For dvd or vhs, see "
               "--preset-file."},
    "options": {"name": "encoder_options", "multiple": True, "type": EncoderOption(), "default": (),
                "show_default": False, "help": "Extra encoder option; repeatable."},
}  # fmt: skip
"""Where a flag differs from its field."""


def flag(name: str, **changes: Any) -> Any:
    """Return click's decorator for one option. changes: other settings for click, or `unset` of the spec."""
    spec = SPECS[name]
    shows_default = spec.default is not None and spec.default is not False
    settings: dict[str, Any] = {"help": spec.help, "default": spec.default, "show_default": shows_default}
    names = spec.flag
    if spec.kind != "bool":
        settings |= value_settings(spec)
    elif spec.in_presets or spec.default is not False:  # there is something to turn off
        names += f"/--no-{spec.flag[2:]}"
    else:
        settings["is_flag"] = True
    if spec.bare is not None:
        settings |= {"is_flag": False, "flag_value": spec.bare, "metavar": f"[{spec.metavar}]"}
    settings |= ON_THE_COMMAND_LINE.get(name, {}) | changes
    if unset := settings.pop("unset", spec.unset):
        settings["help"] += f"  [default: {unset}]"
    return option(spec.group, names, settings.pop("name", name), **settings)


def value_settings(spec: OptionSpec) -> dict[str, Any]:
    """Return the type of a flag's value for click, and its form in the help."""
    if spec.kind == "choice":
        return {"type": click.Choice(spec.choices)}
    if spec.kind == "text":
        return {"type": SpecValue(spec) if spec.convert or spec.choices else str, "metavar": spec.metavar or None}
    if spec.auto:
        numbers = "{:g}..{:g}".format(*spec.range) if spec.range else "NUMBER"
        return {"type": SpecValue(spec), "metavar": f"auto|{numbers}"}
    if spec.range is None:
        return {"type": int if spec.integer else float}
    least, most = (None if math.isinf(end) else end for end in spec.range)
    numbers_in: Any = click.IntRange if spec.integer else click.FloatRange
    return {
        "type": numbers_in(least, most, spec.exclusive, spec.exclusive),
        "metavar": "N" if spec.integer else "FLOAT",
    }


def flags(specs: Iterable[OptionSpec], command: str | None = None) -> Any:
    """Return click's decorator for those of the options that a command has, the rare ones last."""
    offered = [spec for spec in specs if spec.commands is None or command in spec.commands]
    return together([flag(spec.name) for spec in sorted(offered, key=lambda spec: spec.rare)])
