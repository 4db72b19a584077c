"""List the files of an image sequence, without reading them."""

import re
from pathlib import Path

from image_core.errors import ImageError, MediaError
from osediff_video.files.suffixes import IMAGES, frame_name, is_image, is_pattern, is_video, numbered, unreadable
from osediff_video.files.system_files import is_litter


class DamagedFrameError(ImageError):
    """Report the frame at which reading a folder has stopped."""

    def __init__(self, path: Path, problem: str) -> None:
        super().__init__(path, problem)
        self.path = path
        self.problem = problem

    def __str__(self) -> str:
        return f"{self.problem}; replace the frame or add --allow-damaged, and the job resumes"


def natural_order(path: Path) -> list[tuple[bool, int, str]]:
    """Return a sort key by which frame2 comes before frame10."""
    return [(part.isdecimal(), int(part) if part.isdecimal() else 0, part) for part in re.split(r"(\d+)", path.name)]


def is_visible_image(path: Path) -> bool:
    """Return whether a file is an image by its name; hidden ones are other programs' notes, such as ._0001.png."""
    return is_image(path) and not path.name.startswith(".")


def is_sequence(path: Path) -> bool:
    """Return whether a path stands for a sequence of frames: a folder, or a pattern such as in/%06d.png."""
    return path.is_dir() or is_pattern(path)


def list_frames(folder: Path) -> list[Path]:
    """Return the image files of a folder, or of a pattern such as in/%06d.png, in order. Raises MediaError."""
    from osediff_video.sources.frame_order import order_frames

    return list(order_frames(find_frames(folder))[0])


def find_frames(folder: Path) -> tuple[Path, ...]:
    """Return the image files of a folder or a pattern. Raises MediaError when there are none."""
    if is_pattern(folder):
        if paths := tuple(numbered(folder)):
            return paths
        raise MediaError(f"{folder}: no frames of this pattern; expected names such as {frame_name(folder.name, 1)}")
    paths = tuple(path for path in folder.iterdir() if is_visible_image(path) and path.is_file())
    if not paths:
        content = [path for path in folder.iterdir() if not is_litter(path.name)]
        if not content:
            raise MediaError(f"{folder}: is empty, it holds no videos and no frames")
        if any(map(is_video, content)):
            raise MediaError(f"{folder}: holds no frames but videos; name one of them")
        raise MediaError(f"{folder}: holds no frames; expected images ({' '.join(IMAGES)}){unreadable(content)}")
    return paths
