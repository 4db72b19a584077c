"""Recognise common mistakes on the command line, and name the option or command that was meant."""

import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import click

from cli.jobs.typed import NumberRange, number_words
from image_core.errors import MediaError
from osediff_video.files.suffixes import PIPE, is_pattern
from osediff_video.options.parsing import parse_size
from osediff_video.options.quoting import join_arguments

SYNONYMS = {
    "--size": ("--resolution", "--res", "--width", "--height"),
    "--scale": ("--factor", "--outscale"),
    "--interpolate": ("--framerate", "--frame-rate", "--rate"),
    "--crf": ("--quality",),
}
"""Names that other programs have for our options. click compares only the spelling."""

SMALLEST_SIZE_PX = 100
"""A smaller number after --scale is more likely a factor that is too large."""


class Scale(NumberRange):
    """Read an upscale factor, and point to --size for a resolution."""

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        if is_resolution(str(value)):
            self.fail(f"expected a factor such as 2; for a resolution, write --size {value}", param, ctx)
        return super().convert(value, param, ctx)


def is_resolution(text: str) -> bool:
    try:
        return min(parse_size(text, SMALLEST_SIZE_PX, SMALLEST_SIZE_PX)) >= SMALLEST_SIZE_PX
    except ValueError:
        return False


def refuse_factor(size: str) -> None:
    """Raise BadParameter for a --size that is a factor, such as 2x."""
    if "x" in size.lower() and (factor := number_words(size)) != size:
        raise click.BadParameter(f"expected a resolution such as 1080p; for a factor, write --scale {factor}")


def suggest_options(command: click.Command, unknown: str) -> list[str]:
    """Return the command's options that an unknown one is a synonym of."""
    return [flag for option in command.params for flag in option.opts if unknown.lower() in SYNONYMS.get(flag, ())]


def refuse_output_as_source(ctx: click.Context, arguments: Sequence[str]) -> None:
    """Stop a command whose last path was meant as the output, as in `upscale in.mp4 out.mp4`.

    arguments: as typed. Raises MediaError, as any missing source does.
    """
    sources = [Path(source) for source in ctx.params.get("sources", ())]
    if len(sources) < 2 or ctx.params.get("as_json"):  # programs get an error event for each source
        return
    *inputs, last = sources
    if len(inputs) > 1 and last.suffix:  # several results do not fit one file: this is a batch with a missing source
        return
    if not any(map(is_missing, inputs)) and (advice := suggest_output(ctx, arguments, last)):
        raise MediaError(f"{last}: no such file{advice}")


def refuse_extra_arguments(ctx: click.Context, arguments: Sequence[str], extra: Sequence[str]) -> None:
    """Raise UsageError for more paths than the command takes, as in `preview in.mp4 out.mp4`."""
    if extra:
        advice = suggest_output(ctx, arguments, Path(extra[0])) if len(extra) == 1 else ""
        ctx.fail(f"unexpected extra argument: {' '.join(extra)}{advice}")


def suggest_output(ctx: click.Context, arguments: Sequence[str], path: Path) -> str:
    """Return a clause with the command that has -o before `path`; empty where that cannot be the output."""
    if "output" not in ctx.params or ctx.params["output"] is not None or not is_missing(path):
        return ""
    index = max(index for index, argument in enumerate(arguments) if Path(argument) == path)
    corrected = join_arguments([*arguments[:index], "-o", *arguments[index:]])
    return f"; if it is the output, run: {ctx.command_path} {corrected}"


def is_missing(path: Path) -> bool:
    """Return whether a plain name, as opposed to a pattern or the pipe, does not exist."""
    return not (path == PIPE or os.path.lexists(path) or set(str(path)) & set("*?[") or is_pattern(path))
