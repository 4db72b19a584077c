"""Store and find the records of results.

A record lies in the user's state folder, by the result's path and by its content. On Linux it is also an extended
attribute of the result, for containers without that folder. `restore` keeps it in its output folder too, so that it
stays valid when the drive is mounted elsewhere.
"""

import ctypes
import hashlib
import json
import os
import shutil
import stat
import sys
import zlib
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import asdict, replace
from pathlib import Path
from typing import Any

import platformdirs

from image_core.errors import MediaError
from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video.files.privacy import find_guards
from osediff_video.job.content import Content, sample_content
from osediff_video.job.result_record import ResultRecord, parse_record
from osediff_video.migrations.results import migrate_restore_record, migrate_user_records
from osediff_video.sources.identity import files_of

REPORT_FOLDER = ".report"  # hidden, so that a TV's slide show leaves it out
RECORD = "record.json"
ATTRIBUTE = "user.osediff.finished"
MOST_IN_BUCKET = 1000
"""The state folder has 256 buckets, and two files for each result."""


def locate_state() -> Path:
    return platformdirs.user_state_path("osediff", appauthor=False)


def locate_user_record(key: str) -> Path:
    name = hashlib.sha256(os.fsencode(key)).hexdigest()
    return locate_state() / "results" / name[:2] / f"{name}.json"


def locate_by_path(target: Path) -> Path:
    return locate_user_record(str(target.absolute()))


def locate_by_content(content: Content) -> Path:
    return locate_user_record(f"{content.size} {content.sample}")


def locate_part(output: Path, target: Path, part: str) -> Path:
    """Return the path of a result's `RECORD`, or of a picture of the report, in an output folder of `restore`."""
    key = hashlib.sha256(os.fsencode(target.relative_to(output).as_posix())).hexdigest()[:16]
    return output / REPORT_FOLDER / f"{key}-{part}"


def store_for_user(record: ResultRecord, target: Path, written: Path) -> None:
    """Store a record where the user's jobs find it, as far as that is possible. written: the result, as it is named."""
    values = asdict(replace(record, restored=None))
    if sys.platform == "linux":
        with suppress(OSError):  # compressed, since ext4 has one block for all attributes of a file
            os.setxattr(written, ATTRIBUTE, zlib.compress(json.dumps(values).encode()))
    with suppress(OSError):
        by_path = make_room(locate_by_path(target))
        write_sealed(by_path, values)
        shutil.copyfile(by_path, make_room(locate_by_content(record.result)))  # the seal shows if it is cut off


def make_room(file: Path) -> Path:
    """Create the bucket of a file, or remove its oldest file if it is full. Raises OSError."""
    file.parent.mkdir(0o700, parents=True, exist_ok=True)  # records hold names
    if len(os.listdir(file.parent)) >= MOST_IN_BUCKET:  # noqa: PTH208 - much faster
        min(file.parent.iterdir(), key=os.path.getmtime).unlink(missing_ok=True)
    return file


def store_in_output(record: ResultRecord, target: Path, part: Path | None = None) -> None:
    """Store a record of `restore` in the output folder, as private as the result or its part. Raises OSError."""
    assert record.restored is not None
    output = target.parents[len(Path(record.restored.target).parts) - 1]
    (output / REPORT_FOLDER).mkdir(exist_ok=True)
    if sys.platform == "win32":  # where a dot hides nothing
        ctypes.windll.kernel32.SetFileAttributesW(str(output / REPORT_FOLDER), stat.FILE_ATTRIBUTE_HIDDEN)
    file = locate_part(output, target, RECORD)
    write_sealed(file, asdict(record), find_guards(part or target, file))


def read_restore_record(file: Path) -> ResultRecord | None:
    """Return a record of an output folder, unless it is missing or damaged."""
    record = next(parse_records([read_sealed(file) or migrate_restore_record(file)]), None)
    if record is None or record.restored is None:
        return None
    target = Path(record.restored.target)
    return None if target.is_absolute() or ".." in target.parts else record


def read_attribute(target: Path) -> dict[str, Any]:
    if sys.platform == "linux":
        with suppress(OSError, ValueError, TypeError, zlib.error):
            return dict(json.loads(zlib.decompress(os.getxattr(target, ATTRIBUTE))))
    return {}


def parse_records(stored: Iterable[dict[str, Any] | None]) -> Iterator[ResultRecord]:
    for values in filter(None, stored):
        with suppress(KeyError, TypeError):
            yield parse_record(values)


def list_records(target: Path) -> Iterator[ResultRecord]:
    """Yield the records that a file may have, the likeliest first. It may have been edited, replaced or removed since.

    Raises MediaError or OSError.
    """
    attached = read_attribute(target)
    yield from parse_records([read_sealed(locate_by_path(target)), attached])
    if target.exists():
        yield from parse_records([read_sealed(locate_by_content(sample_content(files_of([target]))))])
        yield from parse_records(migrate_user_records(target, locate_state(), attached))
    target = target.absolute()
    yield from filter(None, (read_restore_record(locate_part(folder, target, RECORD)) for folder in target.parents))


def find_record(target: Path, sources: Sequence[Path] = (), exact: bool = False) -> ResultRecord | None:
    """Return the record of an unedited result, wherever it was written. exact: as in `Content.matches`.

    sources: different ones can give the same result; the record of these is preferred.
    """
    found = None
    with suppress(OSError, MediaError):  # whoever reads the file next reports that
        if not target.exists() or target.is_symlink():
            return None
        for record in list_records(target):
            if record.result.matches([target], exact):
                found = found or record
                if not sources or record.has_source(sources):
                    return record
    return found


def is_made_of(target: Path, source: Path) -> bool:
    """Return whether `target` is an unedited result of `source` as it is now, whatever the settings.

    Raises MediaError or OSError.
    """
    record = find_record(target, [source])
    return record is not None and record.has_source([source])
