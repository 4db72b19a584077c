"""Lock the folder of a run."""

import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from filelock import Timeout

from image_core.errors import OutputError
from image_core.storage.locks import make_lock

LOCK = ".lock"


@contextmanager
def holding_output(folder: Path) -> Iterator[None]:
    """Keep other trainings from a run folder and from what is exported of it. Raises OutputError if one is at work."""
    file = folder / LOCK
    try:
        folder.mkdir(parents=True, exist_ok=True)
        lock = make_lock(file)
        lock.acquire()
    except Timeout:
        raise OutputError(f"{folder}: another training is using it; wait for it, or choose another --output") from None
    except OSError as error:
        raise OutputError(f"{folder}: cannot be written ({error.strerror}); choose another --output") from error
    try:
        yield
    finally:
        if set(folder.iterdir()) <= {file}:  # the run was refused
            shutil.rmtree(folder, ignore_errors=True)
        lock.release()
