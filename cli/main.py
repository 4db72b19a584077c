"""Define one click group behind two names, `osediff-video` and `osediff`.

Commands are imported when they are asked for.
"""

import difflib
import errno
import importlib
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

import click

from cli.activity import showing_waits
from cli.help import Group
from cli.jobs.interrupt import one_interrupt
from cli.printing import message_of, printable
from image_core.errors import OseDiffError, OutOfMemoryError
from osediff_video.files.suffixes import is_photo, is_video

SECTIONS = {
    "Everyday commands": {
        "restore": "Restore a folder of videos and photographs, with settings for each.",
        "upscale": "Upscale videos or image sequences.",
        "image": "Upscale images.",
        "gui": "Open the web UI to preview, upscale and queue files.",
        "preview": "Upscale a few seconds and show them beside the source.",
        "probe": "Show what a file contains, and the plan for upscaling it.",
        "still": "Export one frame, with detail from the frames around it.",
        "watch": "Upscale files as they arrive in a folder.",
    },
    "Setup": {
        "presets": "List and show presets for kinds of source, such as DVD or VHS.",
        "models": "List, download, import, export and manage models.",
        "doctor": "Check the installation and the hardware.",
    },
    "Quality and speed": {
        "compare": "Put two videos or images side by side, to judge by eye.",
        "eval": "Score quality against the ground truth (PSNR, SSIM, LPIPS).",
        "bench": "Measure the speed of a model on this machine.",
    },
    "Clusters and training": {
        "plan": "Split a job for several machines; for a dry run, see probe.",
        "assemble": "Join the segments of a split job.",
        "finetune": "Adapt a model to your own images or videos.",
        "train": "Train a model from a recipe.",
    },
}
COMMANDS = {name: summary for section in SECTIONS.values() for name, summary in section.items()}

MODULES = {"still": "preview"}
"""Files that define a command beside their own."""

SHOWING_WAITS = ("upscale", "image", "restore", "preview")


class LazyGroup(Group):
    """Define a group that knows its commands by name and turns our errors into one line and exit code 1."""

    def list_commands(self, ctx: click.Context) -> list[str]:  # noqa: ARG002 - click's signature
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:  # noqa: ARG002
        if cmd_name not in COMMANDS:
            return None
        return getattr(importlib.import_module(f"cli.{MODULES.get(cmd_name, cmd_name)}"), cmd_name)

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find the command; where there is none, say which one may have been meant."""
        try:
            return super().resolve_command(ctx, args)
        except click.UsageError as error:
            meant = difflib.get_close_matches(args[0], COMMANDS, 1)
            if is_photo(path := Path(args[0])) or is_video(path):
                meant = [f"{'image' if is_photo(path) else 'upscale'} {args[0]}"]
            if not meant:
                raise
            raise click.UsageError(f"{error.message} Did you mean {ctx.command_path} {meant[0]}?", ctx) from error

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:  # noqa: ARG002
        width = max(map(len, COMMANDS))
        for heading, section in SECTIONS.items():
            with formatter.section(heading):
                formatter.write_dl([(name.ljust(width), summary) for name, summary in section.items()])

    def invoke(self, ctx: click.Context) -> Any:
        try:
            with one_interrupt(), naming_torch():
                return super().invoke(ctx)
        except Exception as error:
            if ctx.params.get("debug") or type(error).__module__ == "click.exceptions":
                raise
            if not isinstance(error, OutOfMemoryError) and ran_out_of_memory(error):
                raise click.ClickException(
                    "not enough memory; close other programs, work on smaller pieces, or raise the limit (ulimit -v)"
                ) from error
            if isinstance(error, OSError) and error.errno not in (None, errno.EPIPE):  # click ends quietly on that
                raise click.ClickException(describe_system_error(error)) from error
            if not isinstance(error, OseDiffError):
                raise
            raise click.ClickException(message_of(error)) from error


def describe_system_error(error: OSError) -> str:
    return printable(f"{error.filename}: {error.strerror}" if error.filename else str(error.strerror))


@contextmanager
def naming_torch() -> Iterator[None]:
    """Turn an import that fails in the small installation into a message with the command that completes it."""
    try:
        yield
    except ModuleNotFoundError as error:
        from image_core.device.installation import WITH_TORCH, require_torch

        if str(error.name).partition(".")[0] in WITH_TORCH:
            require_torch("this command, model or option")
        raise


def ran_out_of_memory(error: BaseException) -> bool:
    """Tell whether memory ran out, without loading torch where it is not loaded."""
    if isinstance(error, MemoryError):
        return True
    memory, free = (sys.modules.get(f"image_core.device.{name}") for name in ("memory", "free_memory"))
    if memory is None or free is None:
        return False
    # a library that gets no memory or thread says all kinds of things, x264 only "generic error"
    is_foreign = not isinstance(error, OseDiffError) or error.__cause__ is not None
    return bool(memory.is_out_of_memory(error) or (is_foreign and free.reached_address_limit()))


@click.group(cls=LazyGroup)
@click.option("--debug", is_flag=True, help="Show tracebacks and the libraries' warnings.")
@click.version_option(package_name="osediff-video", message="%(version)s")
def cli(debug: bool) -> None:
    """Upscale and restore low-quality videos and images."""
    ctx = click.get_current_context()
    if ctx.invoked_subcommand in SHOWING_WAITS:
        ctx.with_resource(showing_waits())
    if not debug:
        import logging
        import os
        import warnings

        warnings.simplefilter("ignore")
        logging.disable(logging.WARNING)
        os.environ.setdefault("OPENCV_LOG_LEVEL", "SILENT")
        os.environ.setdefault("TRANSFORMERS_VERBOSITY", "error")
        os.environ.setdefault("DIFFUSERS_VERBOSITY", "error")
