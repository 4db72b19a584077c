"""Tell whose a file beside a result is: ours, the source's, or another video's."""

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path
from typing import NamedTuple

from image_core.errors import MediaError
from image_core.storage.files import sha256
from osediff_video.job.companions.finding import find_companions, list_sharing
from osediff_video.job.result_record import Origin, ResultRecord
from osediff_video.job.result_store import find_record, list_records


class Entry(NamedTuple):
    """Hold what a record says of one companion."""

    name: str
    record: ResultRecord

    @property
    def digest(self) -> str:
        return self.record.companions[self.name]

    @property
    def origin(self) -> Origin | None:
        """Return what it was made of; None if a release up to 0.13.0 wrote it."""
        return self.record.origins.get(self.name)


class Owners:
    """Hold the records of a result as they are now, and the companions of its source with their usual names.

    records: None looks for them.
    """

    def __init__(self, target: Path, source: Path | None, records: Iterable[ResultRecord] | None) -> None:
        self.target = target
        self.records: list[ResultRecord] = []
        with suppress(OSError, MediaError):  # a folder without frames
            for record in records or list_records(target):
                self.records.append(record)
        self.entries = [Entry(name, record) for record in self.records for name in record.companions]
        self.own_names = {entry.name for entry in self.entries if entry.name not in entry.record.namesakes}
        found = find_companions(source, target) if source and source.is_file() else {}
        written = {target.parent.resolve() / name for name in self.own_names}
        self.of_source = {
            path: name for path, name in found.items() if path.parent.resolve() / path.name not in written
        }

    def find_named(self, path: Path) -> Entry | None:
        """Return the entry of a place, whatever lies there now."""
        return next((entry for entry in self.entries if entry.name == path.name), None)

    def find_unedited(self, path: Path) -> Entry | None:
        """Return the entry of a file that is as we wrote it, perhaps under another name."""
        digest = hash_file(path) if self.entries else None
        equal = (entry for entry in self.entries if entry.digest == digest)
        return min(equal, key=lambda entry: entry.name != path.name, default=None)

    def is_another_files(self, path: Path) -> bool:
        """Return whether a file belongs to the source or to another video, so that it is never touched."""
        if not path.is_file():
            return False
        is_of_source = any(one.is_file() and path.samefile(one) for one in self.of_source)
        if is_of_source or not (sharing := list_sharing(path, self.target)):
            return is_of_source
        may_be_original = path.name not in self.own_names and not all(map(find_record, sharing))
        return may_be_original or not self.find_unedited(path)


def hash_file(path: Path) -> str | None:
    with suppress(OSError):
        return sha256(path) if path.is_file() else None
    return None
