"""Write a bundle's folder and its description, whole or not at all."""

import dataclasses
import errno
import json
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from safetensors import SafetensorError

from image_core.bundle.description import (
    OPTIONAL,
    RULES,
    WITHOUT_DIFFUSION,
    BundleConfig,
    networks_in,
)
from image_core.errors import OutputError
from image_core.kinds import KINDS
from image_core.storage.files import sha256
from image_core.storage.permissions import inherit_permissions, staging_folder


@contextmanager
def new_bundle(path: Path) -> Iterator[Path]:
    """Yield a folder beside `path` to write into, which becomes `path` when all went well and is gone when not.

    Raises OutputError if `path` exists or the disk does not take it.
    """
    if path.exists() or path.is_symlink():
        raise OutputError(f"{path}: exists already; remove it or choose another name for the bundle")
    try:
        with staging_folder(path) as part:
            yield part
            inherit_permissions(part)  # safetensors writes private files, and linked ones come from elsewhere
            part.rename(path)
    except (OSError, SafetensorError) as error:
        full = isinstance(error, OSError) and error.errno in (errno.ENOSPC, errno.EDQUOT)
        reason = "no disk space is left" if full or "No space left" in str(error) else str(error)
        raise OutputError(f"{path}: the model cannot be written: {reason}") from error


def write_config(folder: Path, config: BundleConfig) -> BundleConfig:
    """Write `bundle.json`, with the hashes of all other files in the folder, and return what it says."""
    contents = (p for p in sorted(folder.rglob("*")) if p.is_file() and p != folder / "bundle.json")
    files = {p.relative_to(folder).as_posix(): sha256(p) for p in contents}
    config = dataclasses.replace(config, files=files, networks=networks_in(files))
    save_config(folder, config)
    return config


def save_config(folder: Path, config: BundleConfig) -> None:
    values = dataclasses.asdict(config)
    values = {name: values[name] for name in RULES}
    for name in OPTIONAL:
        if values[name] == BundleConfig.__dataclass_fields__[name].default:
            del values[name]
    if not KINDS[config.kind].is_diffusion:
        values = {name: value for name, value in values.items() if name not in WITHOUT_DIFFUSION}
    (folder / "bundle.json").write_text(json.dumps(values, indent=1) + "\n", encoding="utf-8")
