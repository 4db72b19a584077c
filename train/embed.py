"""Replace the weights and the card of a bundled x4 model by those of an export: python -m train.embed BUNDLE lite."""

import shutil
from dataclasses import replace
from pathlib import Path

import click

from image_core.bundle import EMBEDDED, read_bundle, write_config
from image_core.errors import CheckpointError, OseDiffError


def embed(export: Path, target: Path) -> None:
    """Copy the files that `target` has. Its description, summary and restoration network stay.

    Raises CheckpointError if the export was trained on another restoration network, or on none.
    """
    new, old = read_bundle(export), read_bundle(target)
    shared = old.restoration.config.files if old.restoration else {}
    if not shared or any(new.config.files.get(name) != shared[name] for name in shared.keys() - old.config.files):
        raise CheckpointError(f"{export}: does not start from the restoration network of {old.config.name}")
    for name in old.config.files:
        shutil.copyfile(new.file(name), target / name)
    card = new.config.card | {"summary": old.config.description}
    write_config(target, replace(old.config, card=card, timestep=new.config.timestep, alpha_bar=new.config.alpha_bar))


@click.command(help=__doc__)
@click.argument("export", type=click.Path(exists=True, file_okay=False, path_type=Path))
@click.argument("name", type=click.Choice(["lite", "lite-faithful"]))
def main(export: Path, name: str) -> None:
    try:
        embed(export, EMBEDDED / name)
    except OseDiffError as error:
        raise click.ClickException(str(error)) from error


if __name__ == "__main__":
    main()
