"""Keep what may hold a user's edits when a new result takes its name."""

from collections.abc import Callable
from pathlib import Path
from typing import Literal

from image_core.errors import OutputError
from osediff_video.files.target import list_content, name_edited
from osediff_video.job.attributes import has_record
from osediff_video.job.finished import find_finished, record_file
from osediff_video.job.made_images import had_image, is_made_image

Origin = Literal["result", "edited", "unknown"]
"""What stands at a target: an unchanged result, a result that was changed since, or a file that is not recognised."""

KeepEdits = Callable[[Path], list[str]]
"""`keep_edits` with all arguments but the target."""


def recognise_video(target: Path) -> Origin:
    """Return the origin of a video or a folder of frames."""
    if find_finished(target) or (target.is_dir() and not list_content(target)):
        return "result"
    return "edited" if record_file(target).is_file() or has_record(target) else "unknown"


def recognise_image(target: Path) -> Origin:
    if is_made_image(target):
        return "result"
    return "edited" if had_image(target) or has_record(target) else "unknown"


def must_keep(origin: Origin, is_named: bool) -> bool:
    """Return whether a file moves aside. is_named: the user has named it as the output file."""
    return origin == "edited" or (origin == "unknown" and not is_named)


def keep_edits(target: Path, recognise: Callable[[Path], Origin] = recognise_video, is_named: bool = True) -> list[str]:
    """Move a target aside if it must be kept, right before it is replaced, and return a note. Raises OutputError."""
    try:
        if not target.exists() or target.is_symlink() or not must_keep(origin := recognise(target), is_named):
            return []
        kept = target.rename(name_edited(target))
    except OSError as error:
        raise OutputError(f"{target}: may hold edits, and cannot be moved aside ({error.strerror})") from error
    what = "the edited result" if origin == "edited" else "the earlier file, which may hold edits,"
    return [f"{what} is kept as {kept.name}"]
