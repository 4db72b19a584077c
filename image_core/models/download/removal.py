"""Delete pulled weights that are no bundle: those of `--faces`, of `--flow raft` and of LPIPS."""

from pathlib import Path

from image_core.errors import ModelNotFoundError, OutputError
from image_core.models import catalogue
from image_core.models.download import alexnet, faces, raft, vgg16
from image_core.models.download.pull import downloads_folder


def list_pulled_files(name: str) -> list[Path]:
    """Return where `models pull` puts the files of a name; nothing for the name of a bundle."""
    files = {
        alexnet.NAME: [alexnet.locate_alexnet()],
        faces.NAME: [faces.get_folder() / file for file in faces.HASHES],
        raft.NAME: [raft.get_folder() / raft.FILE],
        vgg16.NAME: [downloads_folder() / vgg16.NAME / vgg16.FILE],
    }
    return [] if name in catalogue.installed() else files.get(name.lower(), [])


def remove_pulled_files(name: str) -> Path:
    """Delete those files, and return their folder. Raises ModelNotFoundError or OutputError."""
    present = [path for path in list_pulled_files(name) if path.is_file()]
    if not present:
        raise ModelNotFoundError(f"{name} is not on this machine")
    for path in present:
        try:
            path.unlink()
        except OSError as error:
            raise OutputError(f"{path}: cannot be removed: {error}") from error
    return present[0].parent
