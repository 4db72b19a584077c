"""Keep a record and two pictures of each result, for resuming and for the report.

They lie in the output folder, so they stay valid when its drive is mounted elsewhere.
"""

import hashlib
import json
import os
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from PIL import Image

from image_core.errors import OseDiffError
from image_core.storage.files import sha256
from osediff_video.options import VideoOptions
from osediff_video.workflow.probe import read_frame
from osediff_video.workflow.restore.item import RestoreItem

FOLDER = ".report"  # hidden, so that a TV's slide show leaves it out
PICTURE_SIZE = 1120, 840
SAMPLE_BYTES = 1 << 16


class Record(NamedTuple):
    """Describe one result as its `RestoreItem` does.

    target: relative to the output folder. fingerprint: of the options that the user gave.
    source_hash: of a whole photograph; the job of a video keeps its own.
    """

    target: str
    summary: str
    suggestions: tuple[tuple[str, str], ...]
    notes: tuple[str, ...]
    duration_s: float
    source_stamp: str
    bytes: int
    fingerprint: str
    source_name: str = ""
    source_hash: str = ""

    def is_of(self, source: Path) -> bool:
        """Return whether the source is unchanged, apart from a photograph's date. Raises OSError."""
        if self.source_stamp == stamp_source(source):
            return True
        return bool(self.source_hash) and self.source_hash == sha256(source)


def locate_part(output: Path, target: Path, part: str) -> Path:
    """Return the path of a result's record.json, before.jpg or after.jpg."""
    key = hashlib.sha256(os.fsencode(target.relative_to(output).as_posix())).hexdigest()[:16]
    return output / FOLDER / f"{key}-{part}"


def stamp_source(source: Path) -> str:
    """Return the size, the date and a hash of a sample: uncompressed scans can share the first two."""
    status = source.stat()
    with source.open("rb") as file:
        file.seek(status.st_size // 2)
        sample = hashlib.sha256(file.read(SAMPLE_BYTES)).hexdigest()[:16]
    return f"{status.st_size} {int(status.st_mtime)} {sample}"


def write_record(output: Path, item: RestoreItem, target: Path, size_bytes: int, fingerprint: str) -> None:
    """Record a result; the record counts once the target has this size. Raises OSError."""
    (output / FOLDER).mkdir(exist_ok=True)
    record = Record(
        target.relative_to(output).as_posix(),
        item.summary,
        item.suggestions,
        item.notes,
        item.duration_s,
        stamp_source(item.source),
        size_bytes,
        fingerprint,
        item.source.name,
        sha256(item.source) if item.kind == "photo" else "",
    )
    locate_part(output, target, "after.jpg").unlink(missing_ok=True)  # of a result that was replaced
    locate_part(output, target, "record.json").write_text(json.dumps(record._asdict()), encoding="utf-8")


def write_pictures(output: Path, item: RestoreItem, target: Path, options: VideoOptions) -> None:
    """Store the same moment of the source and the result, unless that is done. Raises OSError."""
    after = locate_part(output, target, "after.jpg")
    if after.is_file():
        return
    result_s = item.duration_s / 3
    source_s = float(result_s / options.slowdown + (options.start_s or 0))
    with suppress(OseDiffError):  # a damaged source may not be readable there; its result still counts
        write_picture(item.source, source_s, locate_part(output, target, "before.jpg"))
        write_picture(target, result_s, after)


def write_picture(source: Path, at_s: float, path: Path) -> None:
    image = Image.fromarray(read_frame(source, at_s))
    image.thumbnail(PICTURE_SIZE, Image.Resampling.LANCZOS)
    image.save(path, quality=90)


def find_record(output: Path, target: Path) -> Record | None:
    return read_record(output, locate_part(output, target, "record.json"))


def read_records(output: Path) -> Iterator[Record]:
    return filter(None, (read_record(output, path) for path in (output / FOLDER).glob("*-record.json")))


def read_record(output: Path, path: Path) -> Record | None:
    """Return a record if it is whole and its result is still there."""
    with suppress(OSError, ValueError, TypeError):
        record = Record(**json.loads(path.read_text(encoding="utf-8")))
        if (output / record.target).stat().st_size == record.bytes:
            return record
    return None
