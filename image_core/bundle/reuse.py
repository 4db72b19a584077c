"""Tell when a process may reuse what it has made of a bundle's files."""

import os
from collections.abc import Hashable

from image_core.bundle.read import Bundle, check_presence, verify_bundle
from image_core.errors import CheckpointError
from image_core.storage.reuse import reuse


def stamp_bundle(bundle: Bundle) -> Hashable:
    """Return a key that changes with each file, and with the hash listed for it. Raises CheckpointError."""
    files = bundle.config.files
    try:
        return tuple((name, digest, stamp_file(f"{bundle.path}/{name}")) for name, digest in files.items())
    except OSError as error:
        check_presence(bundle)
        raise CheckpointError(f"{bundle.path}: cannot be read: {error}") from error


def stamp_file(path: str) -> Hashable:
    status = os.stat(path)  # noqa: PTH116 - building a Path takes longer than this
    return status.st_dev, status.st_ino, status.st_size, status.st_mtime_ns, status.st_ctime_ns


def verify_once(bundle: Bundle) -> None:
    """Do as `verify_bundle`, unless this process has done so since the files last changed."""

    def verify() -> bool:
        verify_bundle(bundle)
        return True

    reuse((stamp_bundle(bundle), "verified"), verify)
