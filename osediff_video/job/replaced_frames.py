"""Let a job resume after the user has replaced the damaged frame that stopped it."""

from collections.abc import Sequence
from pathlib import Path

from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video.sources.identity import Identity, files_of, stamp_of

FILE = "damaged.json"


def record_damaged_frame(folder: Path, sources: Sequence[Path], identity: Identity, frame: Path) -> None:
    """Record the frames before the damaged one; no finished segment depends on later ones. Raises OSError."""
    files = files_of(sources)
    if frame in files and stamp_of(sources) == identity.stamp:
        count = files.index(frame)
        write_sealed(folder / FILE, {"count": count, "stamp": stamp_of(files[:count])})


def has_same_start(folder: Path, sources: Sequence[Path]) -> bool:
    """Return whether a damaged frame has stopped the job, and all frames before it are unchanged."""
    values = read_sealed(folder / FILE)
    return values is not None and stamp_of(files_of(sources)[: values["count"]]) == values["stamp"]


def forget_damaged_frame(folder: Path) -> None:
    """Remove the record, since the job reads past the frame. Raises OSError."""
    (folder / FILE).unlink(missing_ok=True)
