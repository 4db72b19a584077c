"""Write docs/cli.md, the reference of all commands, from click: `python docs/make_cli.py`."""

import copy
from pathlib import Path

import click

from cli.help import OTHER, GroupedOption, full_help, place_in_help
from cli.main import COMMANDS, cli

WIDTH = 100
INTRODUCTION = (
    "Made by `python docs/make_cli.py`. `osediff` is an alias of `osediff-video`. For commands with many options, "
    "`--help` shows the common ones with examples, and `--help-all` all. Options that a command shares with "
    "[`upscale`](#osediff-video-upscale) are described only there."
)
OMITTED = (f"{OTHER}:", "Examples:")
"""Parts of the help that the page leaves out: `--help` itself, and examples, which the other pages have."""

MANUAL_PAGES = {
    "restore": "restore.md",
    "gui": "page.md",
    "compare": "compare.md",
    "plan": "farm.md#other-schedulers",
    "assemble": "farm.md#other-schedulers",
    "finetune": "finetuning.md",
    "train": "training.md",
}
"""These commands get only the first paragraph of their description, since a page has the rest."""

Groups = dict[str, list[tuple[str, str]]]
"""The help of options, as names and text, under each heading."""


def reference() -> str:
    """Return the help of every command as Markdown."""
    pages = ["# Commands", "", INTRODUCTION, ""]
    root = context(cli, "osediff-video", None)
    commands = {name: command for name in COMMANDS if (command := cli.get_command(root, name))}
    described = group_options(context(commands["upscale"], "upscale", root))
    for name, command in commands.items():
        pages += section(command, context(command, name, root), {} if name == "upscale" else described)
    return "\n".join(pages).rstrip() + "\n"


def section(command: click.Command, here: click.Context, described: Groups) -> list[str]:
    """Return the heading and help of one command, or those of its subcommands. described: options to only name."""
    if isinstance(command, click.Group):
        return subcommand_sections(command, here, described)
    records = {record for group in described.values() for record in group}
    own = copy.copy(command)
    own.params = [parameter for parameter in command.params if parameter.get_help_record(here) not in records]
    page = MANUAL_PAGES.get(command.name or "")
    if page and command.help:
        own.help = command.help.partition("\n\n")[0]
    text = full_help(context(own, here.info_name or "", here.parent))
    paragraphs = [paragraph for paragraph in text.split("\n\n") if not paragraph.startswith(OMITTED)]
    lines = [f"## {here.command_path}", "", "```text", "\n\n".join(paragraphs), "```", ""]
    if page:
        lines += [f"See [the manual]({page}).", ""]
    if shared := list_shared(group_options(here), described):
        lines += ["Options as for [`upscale`](#osediff-video-upscale):", "", *shared, ""]
    return lines


def subcommand_sections(group: click.Group, here: click.Context, described: Groups) -> list[str]:
    lines = []
    for name in group.list_commands(here):
        command = group.get_command(here, name)
        assert command is not None
        lines += section(command, context(command, name, here), described)
    return lines


def group_options(here: click.Context) -> Groups:
    """Return the help of a command's visible options."""
    groups: Groups = {}
    options = [parameter for parameter in here.command.params if isinstance(parameter, GroupedOption)]
    for option in sorted(options, key=place_in_help):
        if record := option.get_help_record(here):
            groups.setdefault(option.group, []).append(record)
    return groups


def list_shared(groups: Groups, described: Groups) -> list[str]:
    """Return a Markdown list of the options that both have with the same help, by heading."""
    whole = []
    items = []
    for heading, records in described.items():
        shared = [record for record in records if record in groups.get(heading, ())]
        others = [record for record in records if record not in shared]
        if not others:
            whole.append(heading)
        elif len(others) < len(shared) / 2:
            items.append(f"- {heading}: all but {join_flags(others)}")
        elif shared:
            items.append(f"- {heading}: {join_flags(shared)}")
    return [f"- {', '.join(whole)}: all", *items] if whole else items


def join_flags(records: list[tuple[str, str]]) -> str:
    flags = (next(word for word in names.split() if word.startswith("--")) for names, _ in records)
    return ", ".join(f"`{flag}`" for flag in flags)


def context(command: click.Command, name: str, parent: click.Context | None) -> click.Context:
    return click.Context(command, info_name=name, parent=parent, terminal_width=WIDTH, max_content_width=WIDTH)


if __name__ == "__main__":
    Path(__file__).with_name("cli.md").write_text(reference(), encoding="utf-8")
