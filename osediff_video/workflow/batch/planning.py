"""Check a task and look at its source without writing anything."""

from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from osediff_video.files.suffixes import HEIC_IMAGES
from osediff_video.files.target import check_image_target, check_parent
from osediff_video.images.image_file import read_image
from osediff_video.job.begin import check_order
from osediff_video.options.video import VideoOptions
from osediff_video.sources.frame_headers import read_header
from osediff_video.sources.still_image import read_source_image
from osediff_video.types import Source
from osediff_video.types.geometry import ROTATIONS
from osediff_video.workflow.batch.task import Task

Opened = tuple[Source, Sequence[str]]
"""What `open_source` returns."""


def check_task(task: Task) -> None:
    """Refuse a missing source, and a target that cannot or must not be written. Raises OseDiffError."""
    if task.is_image:
        check_image_target(task.source, task.target, task.overwrite)
        check_parent(task.target, task.creates_folder)
    else:
        check_order(task.order, task.creates_folder)


def read_framed_size(source: Path, options: VideoOptions) -> tuple[int, int]:
    """Return height and width after `rotate` and `crop`. Raises ImageError or MediaError."""
    if options.crop:
        height, width = read_source_image(source, options).image.shape[:2]
        return height, width
    size = read_image_size(source)
    return size[::-1] if ROTATIONS[options.rotate].transpose else size


def read_image_size(source: Path) -> tuple[int, int]:
    """Return the upright height and width, from the header where it tells them. Raises ImageError."""
    if source.suffix.lower() in HEIC_IMAGES:
        with suppress(ImportError, ValueError, EOFError, RuntimeError, SyntaxError):
            import pillow_heif

            return pillow_heif.open_heif(source).size[::-1]
    header = read_header(source)
    if header.problem is None:
        return header.size[::-1]
    height, width = read_image(source).image.shape[:2]  # it reads more layouts, and names what is wrong
    return height, width
