"""Keep a record of each result, for resuming and for the report.

Records and their pictures lie in the output folder, so they stay valid when its drive is mounted elsewhere.
"""

import ctypes
import hashlib
import json
import os
import stat
import sys
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, NamedTuple

from image_core.storage.files import sha256, write_whole
from osediff_video.job.identity import compute_signature
from osediff_video.options.model_labels import label_model

FOLDER = ".report"  # hidden, so that a TV's slide show leaves it out
BEFORE = "before.jpg"
AFTER = "after.jpg"
FULL_BEFORE = "before-full.jpg"  # since 0.10.0, which also crops the source as the job did
FULL_AFTER = "after-full.png"  # only where a browser cannot show the result itself
PICTURES = AFTER, BEFORE, FULL_BEFORE, FULL_AFTER
SAMPLE_BYTES = 1 << 16


class Record(NamedTuple):
    """Describe one result as its `RestoreItem` does.

    target: relative to the output folder. fingerprint: of the options that the user gave.
    source_hash, result_hash: of all bytes; a video's source has none, so that it need not be read.
    source_signature, result_signature: of a video, as `compute_signature` returns them.
    source_path: below the folder that was named. redo: as in `RestoreItem`, for use in the output folder.
    model: as asked, and the network that it stood for. followed: names and values of options that were suggested.
    Release 0.8.0 wrote the fields up to source_hash, and 0.9.0 those up to redo.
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
    source_signature: str = ""
    source_path: str = ""
    result_hash: str = ""
    result_signature: str = ""
    model: str = ""
    redo: tuple[str, ...] = ()
    followed: tuple[tuple[str, Any], ...] = ()

    @property
    def model_label(self) -> str:
        """Return the model as people see it; "standard" may have stood for another."""
        asked, _, used = self.model.partition(", ")
        return label_model(used if used and asked == "standard" else asked)

    def is_of(self, source: Path) -> bool:
        """Return whether the source has the recorded content, whatever its name and date. Raises OSError."""
        stamp = stamp_source(source)
        if stamp == self.source_stamp:
            return True
        if drop_date(stamp) != drop_date(self.source_stamp):
            return False
        if self.source_hash:
            return self.source_hash == sha256(source)
        return not self.source_signature or self.source_signature == compute_signature([source])

    def describes(self, result: Path) -> bool:
        """Return whether a file is this result, as far as that shows without reading a whole video. Raises OSError."""
        if result.stat().st_size != self.bytes:
            return False
        if self.result_signature:
            return self.result_signature == compute_signature([result])
        return not self.result_hash or self.result_hash == sha256(result)

    def is_edited(self, result: Path, reads_all: bool) -> bool:
        """Return whether a result may have been changed since it was written. Raises OSError."""
        if not self.result_hash:  # only its date, which was the source's, can vouch for it
            return not self.describes(result) or self.source_stamp.split()[1] != str(int(result.stat().st_mtime))
        return self.result_hash != sha256(result) if reads_all else not self.describes(result)


def locate_part(output: Path, target: Path, part: str) -> Path:
    """Return the path of a result's record.json, or of one of its `PICTURES`."""
    key = hashlib.sha256(os.fsencode(target.relative_to(output).as_posix())).hexdigest()[:16]
    return output / FOLDER / f"{key}-{part}"


def stamp_source(source: Path) -> str:
    """Return the size, the date and a hash of a sample: uncompressed scans can share the first two."""
    status = source.stat()
    with source.open("rb") as file:
        file.seek(status.st_size // 2)
        sample = hashlib.sha256(file.read(SAMPLE_BYTES)).hexdigest()[:16]
    return f"{status.st_size} {int(status.st_mtime)} {sample}"


def drop_date(stamp: str) -> tuple[str, str]:
    """Return the parts of a source's stamp that its copies share."""
    size, _, sample = stamp.split()
    return size, sample


def write_record(output: Path, record: Record) -> None:
    """Store a record, whole or not at all. Raises OSError."""
    (output / FOLDER).mkdir(exist_ok=True)
    if sys.platform == "win32":  # where a dot hides nothing
        ctypes.windll.kernel32.SetFileAttributesW(str(output / FOLDER), stat.FILE_ATTRIBUTE_HIDDEN)
    text = json.dumps(record._asdict(), default=str)  # as in the fingerprint
    write_whole(locate_part(output, output / record.target, "record.json"), text)


def move_record(output: Path, record: Record, target: Path) -> None:
    """Let a record follow its result to a new name. Raises OSError."""
    remove_pictures(output, target)
    write_record(output, record._replace(target=target.relative_to(output).as_posix()))
    former = output / record.target
    for part in PICTURES:
        with suppress(FileNotFoundError):
            locate_part(output, former, part).replace(locate_part(output, target, part))
    locate_part(output, former, "record.json").unlink(missing_ok=True)


def remove_pictures(output: Path, target: Path) -> None:
    """Remove the pictures of a result that is replaced. Raises OSError."""
    for part in PICTURES:
        locate_part(output, target, part).unlink(missing_ok=True)


def find_record(output: Path, target: Path) -> Record | None:
    """Return the record of a result that exists, edited or not."""
    return read_record(locate_part(output, target, "record.json")) if os.path.exists(target) else None  # noqa: PTH110 - never raises


def find_output(result: Path) -> Path | None:
    """Return the output folder that has a record of a file."""
    return next((folder for folder in result.parents if find_record(folder, result)), None)


def read_records(output: Path) -> Iterator[Record]:
    """Yield all records, also of results that are gone."""
    return filter(None, map(read_record, (output / FOLDER).glob("*-record.json")))


def read_record(path: Path) -> Record | None:
    """Return a record unless it is missing or damaged."""
    with suppress(OSError, ValueError, TypeError):
        record = Record(**json.loads(path.read_text(encoding="utf-8")))
        suggestions = tuple((str(option), str(reason)) for option, reason in record.suggestions)
        record = record._replace(suggestions=suggestions, notes=tuple(record.notes), redo=tuple(record.redo))
        record = record._replace(followed=tuple((str(name), value) for name, value in record.followed))
        texts = [
            record.target,
            record.summary,
            record.source_stamp,
            record.source_name,
            record.source_path,
            record.model,
        ]
        if not all(isinstance(text, str) for text in (*texts, *record.notes, *record.redo)):
            return None
        is_inside = not (Path(record.target).is_absolute() or ".." in Path(record.target).parts)
        if is_inside and len(record.source_stamp.split()) == 3:
            return record._replace(duration_s=float(record.duration_s), bytes=int(record.bytes))
    return None
