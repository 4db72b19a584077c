"""Show the help of a command in two depths: the common options, or all of them in named groups."""

import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any

import click

from cli.jobs.bare_flags import complete_bare_flags
from cli.jobs.mistakes import refuse_extra_arguments, refuse_output_as_source, suggest_options
from cli.jobs.no_effect import without_effect
from cli.jobs.typed import as_meant, as_typed
from cli.printing import say
from image_core.options.spec import (
    ENCODING,
    LOADING,
    MODEL,
    OUTPUT,
    PICTURE,
    READING,
    RESTORATION,
    SIZE,
    TEMPORAL,
    UNCERTAINTY,
)
from osediff_video.options.specs import option_specs

PRESET = "Preset"
LIBRARY = "Libraries"
FARM = "Several machines"
OTHER = "Other"
ORDER = (
    OUTPUT, PRESET, SIZE, MODEL, RESTORATION, PICTURE, None, READING, TEMPORAL, ENCODING, LOADING, UNCERTAINTY, LIBRARY,
    FARM, OTHER,
)  # fmt: skip
"""The headings of a command with many options; None is the place of any other."""

NAMES_WIDTH = 30
BRIEF_NAMES_WIDTH = 24

COMMON = frozenset({
    "--output", "--overwrite", "--preset-file", "--model", "--at", "--seconds", "--format", "--settle", "--once",
    "--estimate", "--dry-run", "--verbose", "--help", "--help-all",
    *(spec.flag for spec in option_specs() if spec.short_help),
})  # fmt: skip
"""What --help shows of a command with more than `MANY` options."""
MANY = 20


class GroupedOption(click.Option):
    """Define an option that knows under which heading help shows it."""

    def __init__(self, *names: Any, group: str = OTHER, **settings: Any) -> None:
        super().__init__(*names, **settings)
        self.group = group


class ShortHelp(click.Command):
    """Answer to -h as to --help, however it is called: click keeps what the first call of a command asked for."""

    def get_help_option_names(self, ctx: click.Context) -> list[str]:  # noqa: ARG002 - click's signature
        """Return both names, whatever the context says."""
        return ["-h", "--help"]


class Group(ShortHelp, click.Group):
    """Hold commands, and answer to -h."""


class GroupedCommand(ShortHelp):
    """Define a command whose help shows options under the headings of their groups.

    examples: what each does, and its arguments. common: the options that --help shows.
    """

    def __init__(
        self,
        *names: Any,
        examples: Mapping[str, str] | None = None,
        common: frozenset[str] = COMMON,
        **settings: Any,
    ) -> None:
        super().__init__(*names, **settings)
        self.examples = examples or {}
        self.common = common

    def get_params(self, ctx: click.Context) -> list[click.Parameter]:
        """Return the parameters, with --help-all where --help leaves some out."""
        return [*super().get_params(ctx), *([HELP_ALL] if len(self.params) > MANY else [])]

    def parse_args(self, ctx: click.Context, args: list[str]) -> list[str]:
        """Parse what was typed, as it was meant."""
        args = complete_bare_flags([as_meant(argument) for argument in args])
        ctx.meta["arguments"], ctx.allow_extra_args = args, True  # refused below, with advice
        try:
            extra = super().parse_args(ctx, list(args))
        except click.NoSuchOption as error:
            if meant := suggest_options(self, error.option_name):
                message = f"No such option '{error.option_name}'. Did you mean '{meant[0]}'?"
                raise click.NoSuchOption(error.option_name, message, ctx=ctx) from error
            raise
        if not ctx.resilient_parsing:
            refuse_extra_arguments(ctx, args, extra)
        return extra

    def invoke(self, ctx: click.Context) -> Any:
        """Run the command, after a note on each option that has no effect."""
        refuse_output_as_source(ctx, ctx.meta["arguments"])
        for sentence in without_effect(ctx):
            say(f"note: {sentence}")
        return super().invoke(ctx)

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the common options, or all of them group by group, in columns that are as wide in all groups."""
        options = [parameter for parameter in self.get_params(ctx) if isinstance(parameter, click.Option)]
        if HELP_ALL in options:
            options.sort(key=place_in_help)
        if HELP_ALL in options and not ctx.meta.get("help_all"):
            records = [one.get_help_record(ctx) for one in options if self.common.intersection(one.opts)]
            brief = [(names, shorten_help(text)) for names, text in filter(None, records)]
            with formatter.section("Common options"):
                formatter.write_dl(brief, col_max=BRIEF_NAMES_WIDTH)
            return
        groups: dict[str, list[tuple[str, str]]] = {}
        for parameter in sorted(options, key=lambda parameter: getattr(parameter, "group", OTHER) == OTHER):
            record = parameter.get_help_record(ctx)
            if record is not None:
                groups.setdefault(getattr(parameter, "group", OTHER), []).append(record)
        width = min(NAMES_WIDTH, max(len(names) for rows in groups.values() for names, _ in rows))
        for heading, rows in groups.items():
            with formatter.section(heading):
                formatter.write_dl([(names.ljust(width), sentence) for names, sentence in rows], col_max=NAMES_WIDTH)

    def format_epilog(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write the examples, unwrapped so that they can be copied."""
        if self.examples:
            with formatter.section("Examples"):
                for purpose, arguments in self.examples.items():
                    formatter.write(f"  # {purpose}\n  {ctx.command_path} {arguments}\n")


def shorten_help(text: str) -> str:
    """Return the first sentence of an option's help, with its default and range."""
    sentences, bracket, default = text.partition("  [")
    return re.split(r"(?<=\.) ", sentences)[0] + bracket + default


def place_in_help(one: click.Option) -> int:
    group = getattr(one, "group", OTHER)
    return ORDER.index(group if group in ORDER else None)


def full_help(ctx: click.Context) -> str:
    """Return the help of a command with all its options."""
    ctx.meta["help_all"] = True
    try:
        return ctx.get_help()
    finally:
        del ctx.meta["help_all"]  # shared by all contexts of a group


def show_full_help(ctx: click.Context, _: click.Parameter, wanted: bool) -> None:
    """Answer --help-all."""
    if wanted and not ctx.resilient_parsing:
        click.echo(full_help(ctx))
        ctx.exit()


HELP_ALL = click.Option(
    ["--help-all"], is_flag=True, is_eager=True, expose_value=False, callback=show_full_help,
    help="Show all options and exit.",
)  # fmt: skip


def option[Decorated: Callable[..., Any]](group: str, *names: str, **settings: Any) -> Callable[[Decorated], Decorated]:
    """Return click's decorator of an option that help shows under the heading `group`."""
    if "type" in settings:
        settings["type"] = as_typed(settings["type"])
    return click.option(*names, cls=GroupedOption, group=group, **settings)


def command(
    name: str | None = None,
    examples: Mapping[str, str] | None = None,
    common: frozenset[str] = COMMON,
) -> Callable[[Callable[..., Any]], click.Command]:
    """Return click's decorator of a command with grouped help; see `GroupedCommand`."""
    return click.command(name, cls=GroupedCommand, examples=examples, common=common)


def together[Decorated: Callable[..., Any]](
    options: Sequence[Callable[[Decorated], Decorated]],
) -> Callable[[Decorated], Decorated]:
    """Return one decorator for several options, in the order in which help shows them."""

    def add(function: Decorated) -> Decorated:
        for decorate in reversed(options):
            function = decorate(function)
        return function

    return add
