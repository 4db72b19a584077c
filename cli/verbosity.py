"""Print the library's messages according to `--verbose`."""

from collections.abc import Callable
from functools import partial

import click

from cli.printing import say
from image_core.reporting.remarks import Remark


def store_verbose(ctx: click.Context, _: click.Parameter, verbose: bool) -> None:
    ctx.meta["verbose"] = verbose


def is_verbose() -> bool:
    """Return whether the running command has --verbose, or --json or --strict, which imply it."""
    ctx = click.get_current_context(silent=True)
    return ctx is not None and any((ctx.meta.get("verbose"), ctx.params.get("as_json"), ctx.params.get("strict")))


def create_reporter() -> Callable[[str], None]:
    """Return a function that prints messages. It works in the pipeline's threads, which have no click context."""
    return partial(print_message, verbose=is_verbose())


def print_message(message: str, verbose: bool) -> None:
    """Print a message on standard error; of a remark only the brief form, unless verbose."""
    if isinstance(message, Remark) and not verbose:
        message = message.brief
    if message.startswith("model: "):
        message = message.partition(". ")[0]  # `models show` has the summary
    if message:
        say(message)
