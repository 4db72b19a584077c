"""Define the commands `osediff-video models ...`."""

import click

from cli.help import Group
from cli.models.bundles import export, import_model, mix
from cli.models.installing import pull, remove
from cli.models.listing import list_models, show
from cli.models.verifying import verify


@click.group(cls=Group)
def models() -> None:
    """List, show, pull, import, mix, export, verify and remove models."""


for subcommand in (list_models, show, pull, import_model, mix, export, verify, remove):
    models.add_command(subcommand)
