"""List the images that a folder is scored by."""

from pathlib import Path

from osediff_video.files.suffixes import is_image
from osediff_video.files.system_files import is_litter


def list_images(folder: Path) -> list[Path]:
    """Return the images of a folder, sorted."""
    return sorted(path for path in folder.iterdir() if is_image(path) and not is_litter(path.name))
