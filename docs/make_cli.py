"""Write docs/cli.md, the reference of all commands, from click: `python docs/make_cli.py`."""

from pathlib import Path

import click

from cli.help import full_help
from cli.main import COMMANDS, cli

WIDTH = 100
INTRODUCTION = (
    "Made by `python docs/make_cli.py`. `osediff` is an alias of `osediff-video`. For commands with many options, "
    "`--help` shows the common ones and `--help-all` what is listed here. Groups of options that equal those of "
    "`upscale` are only named."
)


def reference() -> str:
    """Return the help of every command as Markdown."""
    pages = ["# Commands", "", INTRODUCTION, ""]
    root = context(cli, "osediff-video", None)
    seen: set[str] = set()
    for name in COMMANDS:
        command = cli.get_command(root, name)
        assert command is not None
        pages += section(command, context(command, name, root), seen)
    return "\n".join(pages).rstrip() + "\n"


def section(command: click.Command, here: click.Context, seen: set[str]) -> list[str]:
    """Return the heading and help of one command, and those of its subcommands. seen: the paragraphs of `upscale`."""
    paragraphs = {" ".join(paragraph.split()): paragraph for paragraph in full_help(here).split("\n\n")}
    own = "\n\n".join(paragraph for words, paragraph in paragraphs.items() if words not in seen)
    lines = [f"## {here.command_path}", "", "```text", own, "```", ""]
    if shared := [words.partition(":")[0] for words in paragraphs if words in seen and not words.startswith("Other:")]:
        lines += [f"Options as for [`upscale`](#osediff-video-upscale): {'; '.join(shared)}.", ""]
    if command.name == "upscale":
        seen.update(paragraphs)
    if isinstance(command, click.Group):
        for name in command.list_commands(here):
            inner = command.get_command(here, name)
            assert inner is not None
            lines += section(inner, context(inner, name, here), seen)
    return lines


def context(command: click.Command, name: str, parent: click.Context | None) -> click.Context:
    return click.Context(command, info_name=name, parent=parent, terminal_width=WIDTH, max_content_width=WIDTH)


if __name__ == "__main__":
    Path(__file__).with_name("cli.md").write_text(reference(), encoding="utf-8")
