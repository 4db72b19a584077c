"""Define the commands `osediff-video presets ...`, and the option by which a command takes its defaults from one."""

import os
from pathlib import Path
from typing import Any

import click
from click.core import ParameterSource

from cli.help import PRESET, Group, command, option
from cli.printing import say, write
from image_core.errors import OutputError
from image_core.options.spec import OUTPUT, specs_of
from osediff_video.files.suffixes import PIPE


def take_defaults(ctx: click.Context, _: click.Parameter, name: str | None) -> None:
    """Make the settings of a preset the defaults of this command, so that everything typed wins. Raises PresetError."""
    if name is None:
        return

    from osediff_video.planning.presets import read_preset

    preset = read_preset(name)
    if not preset.given:
        say(f"note: {name}: this preset is empty, so the defaults apply")
    given: dict[str, Any] = dict(preset.given) | {"from_preset": preset.video.from_preset}
    pairs = given.pop("options", {})
    if pairs:
        given["encoder_options"] = [f"{key}={value}" for key, value in pairs.items()]
    ctx.default_map = {**(ctx.default_map or {}), **given}
    ctx.meta["preset"] = name, ctx  # see `cli.printing.named_as_given`


def yield_to_scale(ctx: click.Context, _: click.Parameter, size: str | None) -> str | None:
    """Return the size, unless it is the preset's and the user typed a scale."""
    is_default = ctx.get_parameter_source("size") == ParameterSource.DEFAULT_MAP
    return None if is_default and ctx.get_parameter_source("scale") == ParameterSource.COMMANDLINE else size


def without_flag(owner: type) -> dict[str, Any]:
    """Return what the running command's preset says of the options of a class that no command has a flag for."""
    ctx = click.get_current_context(silent=True)
    given = (ctx and ctx.default_map) or {}
    return {spec.name: given[spec.name] for spec in specs_of(owner) if spec.commands == () and spec.name in given}


def preset_settings() -> dict[str, Any]:
    """Return the settings of the running command's preset that have no option; a typed scale or size wins."""
    ctx = click.get_current_context(silent=True)
    if ctx is None or not ctx.default_map:
        return {}
    is_typed = ParameterSource.COMMANDLINE in map(ctx.get_parameter_source, ("scale", "size"))
    auto_size = ctx.default_map.get("auto_size", False) and not is_typed
    return {"auto_size": auto_size, "from_preset": ctx.default_map.get("from_preset")}


preset_option: Any = option(
    PRESET, "--preset-file", metavar="NAME|FILE", is_eager=True, expose_value=False, callback=take_defaults,
    help="Preset for a kind of source: a name such as dvd or vhs (see `presets list`), or a TOML file. Other options "
    "override it. For the encoder's speed, see --preset.",
)  # fmt: skip


@command("list")
def list_presets() -> None:
    """Show the presets that come with the package."""
    from osediff_video.planning.presets import preset_names, read_preset

    for name in preset_names():
        write(f"{name:10} {read_preset(name).summary}")


@command()
@click.argument("name", metavar="NAME|FILE")
@option(
    OUTPUT, "-o", "--output", type=click.Path(path_type=Path), default=PIPE, metavar="FILE",
    help="Write the preset to this file, in UTF-8, instead of printing it.",
)  # fmt: skip
@option(OUTPUT, "--overwrite", is_flag=True, help="Replace an existing file.")
def show(name: str, output: Path, overwrite: bool) -> None:
    """Check a preset and print it with its explanations, as a template for your own."""
    from osediff_video.planning.presets import preset_text, read_preset

    read_preset(name)
    text = preset_text(name)
    if output == PIPE:
        for line in text.splitlines():
            write(line)
    else:
        save_preset_text(text, output, overwrite)


def save_preset_text(text: str, path: Path, overwrite: bool) -> None:
    """Write a preset to a file. Raises OutputError."""
    from image_core.storage.files import write_whole

    if path.exists() and not path.is_file():  # a rename would replace a device such as /dev/null
        raise OutputError(f"{path}: is not a file; give --output a file name such as mine.toml")
    if os.path.lexists(path) and not overwrite:
        raise OutputError(f"{path}: already exists; choose another --output, or --overwrite")
    try:
        write_whole(path, text)
    except OSError as error:
        raise OutputError(f"{path}: cannot be written ({error.strerror})") from error


@click.group(cls=Group)
def presets() -> None:
    """List and show presets for kinds of source, such as DVD or VHS; --preset-file applies one."""


for subcommand in (list_presets, show):
    presets.add_command(subcommand)
