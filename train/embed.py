"""Replace the weights and card of a bundled model by those of an export: python -P -m train.embed BUNDLE lite."""

import argparse
import shutil
from dataclasses import replace
from pathlib import Path

from image_core.bundle import EMBEDDED, read_bundle, write_config
from image_core.errors import CheckpointError, OseDiffError
from image_core.kinds import CASCADE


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


def embed_restoration(export: Path, target: Path) -> None:
    """Replace the restoration network and the card of a bundle. Raises CheckpointError."""
    new = read_bundle(export)
    old = read_bundle(target)
    for name in ("restoration.json", "restoration.safetensors"):
        shutil.copyfile(new.file(name), target / name)
    write_config(target, replace(old.config, card=new.config.card | {"summary": old.config.description}))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("export", type=Path)
    parser.add_argument("name", choices=("lite", "lite-faithful", "lite-x2-small"))
    arguments = parser.parse_args()
    replace_weights = embed if read_bundle(EMBEDDED / arguments.name).config.kind == CASCADE else embed_restoration
    try:
        replace_weights(arguments.export, EMBEDDED / arguments.name)
    except OseDiffError as error:
        parser.error(str(error))


if __name__ == "__main__":
    main()
