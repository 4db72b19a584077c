"""Match sources with the results in an output folder by their content, so that both may be copied or renamed."""

import os
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from functools import cached_property, lru_cache
from pathlib import Path
from typing import NamedTuple

from osediff_video.job.content import sample_content
from osediff_video.job.result_record import ResultRecord
from osediff_video.job.result_store import RECORD, REPORT_FOLDER, locate_part
from osediff_video.workflow.batch.restore_item import RestoreItem
from osediff_video.workflow.batch.walk import walk
from osediff_video.workflow.restore.records import (
    PICTURES,
    find_in_output,
    get_restored,
    move_record,
    read_records,
    remove_pictures,
)

Index = dict[tuple[int, str], list[ResultRecord]]
"""Records by the size and the sample of their source."""


class Match(NamedTuple):
    """Hold a record, where its result is now, and whether that was made of the source."""

    record: ResultRecord | None
    target: Path
    is_of_source: bool


class Matcher:
    """Find the result of each source.

    has_settings: whether a record has what is asked for an item.
    accepts_mp4: no file type was asked for, so an MP4 with the settings counts, whichever type is chosen now.
    """

    def __init__(
        self, output: Path, has_settings: Callable[[ResultRecord, RestoreItem], bool], accepts_mp4: bool
    ) -> None:
        self.accepts_mp4 = accepts_mp4
        self.output = output
        self.has_settings = has_settings
        self.results = Results(output)
        self.owners: dict[str, Path] = {}  # identical sources each get a result of their own

    def match(self, item: RestoreItem, target: Path) -> Match:
        """Return the result that has the settings, else the one at the target, else any other. Raises OSError."""
        record = find_in_output(self.output, target)
        own = Match(record, target, record is not None and record.has_source([item.source]))
        found = own
        if not (item.is_named or self._is_finished(own, item)):
            found = self._find_other(item, own) or own
        if found.record and found.is_of_source:
            self.owners[get_restored(found.record).target] = item.source
        return found

    def _is_finished(self, match: Match, item: RestoreItem) -> bool:
        if match.record is None or not match.is_of_source:
            return False
        return self.has_settings(match.record, item) and match.record.result.matches([match.target])

    def _find_other(self, item: RestoreItem, own: Match) -> Match | None:
        content = sample_content([item.source])
        similar = self._index.get((content.size, content.sample), [])
        suitable = [record for record in similar if self.has_settings(record, item)]
        suffix = own.target.suffix.lower()
        for record, target in self._locate_results(suitable, item, {suffix, ".mp4"} if self.accepts_mp4 else {suffix}):
            if record.result.matches([target]):
                return Match(record, target, True)
        if not own.is_of_source:
            for record, target in self._locate_results(similar, item, {suffix}):
                return Match(record, target, True)
        return None

    def _locate_results(
        self, similar: list[ResultRecord], item: RestoreItem, suffixes: set[str]
    ) -> Iterator[tuple[ResultRecord, Path]]:
        """Yield the records that belong to an item, each with its result. Those made under its name come first."""
        for record in sorted(similar, key=lambda one: get_restored(one).source_path != item.name):
            name = get_restored(record).target
            if self.owners.get(name, item.source) != item.source:
                continue
            if Path(name).suffix.lower() not in suffixes or has_other_source(record, item):
                continue
            if record.has_source([item.source]) and (target := self.results.locate(record)):
                yield record, target

    @cached_property
    def _index(self) -> Index:
        return index_records(self.output, stamp_records(self.output))


@dataclass
class Results:
    """Find results in an output folder, which is listed only if one was renamed or is gone."""

    output: Path

    def locate(self, record: ResultRecord) -> Path | None:
        """Return the result of a record, under its name or another."""
        if (target := self.output / get_restored(record).target).exists():
            return target if find_in_output(self.output, target) == record else None
        paths = (path for path in self._by_size.get(record.result.size, ()) if path.exists())
        unrecorded = (path for path in paths if find_in_output(self.output, path) is None)
        return next((path for path in unrecorded if record.result.matches([path], exact=True)), None)

    @cached_property
    def _by_size(self) -> dict[int, list[Path]]:
        found = defaultdict(list)
        for file in walk(self.output):
            if file.kind in ("image", "video"):
                found[file.path.stat().st_size].append(file.path)
        return found


def follow_results(output: Path, records: Iterable[ResultRecord]) -> list[ResultRecord]:
    """Move the records of renamed results and return them. records: of the results that lack their name.

    Of a deleted result the pictures go. Its record stays, so that it counts again if it comes back.
    Raises OSError or MediaError.
    """
    results = Results(output)
    moved = []
    for record in records:
        target = output / get_restored(record).target
        if not any(locate_part(output, target, part).exists() for part in PICTURES):
            continue
        if renamed := results.locate(record):
            moved.append(move_record(output, record, renamed))
        else:
            remove_pictures(output, target)
    return moved


def stamp_records(output: Path) -> frozenset[tuple[str, int]]:
    """Return the name and the date of each record, which is much quicker than to read them."""
    stamps = set()
    with suppress(OSError), os.scandir(output / REPORT_FOLDER) as entries:
        for entry in entries:
            if entry.name.endswith(RECORD):
                with suppress(OSError):  # another run has moved it
                    stamps.add((entry.name, entry.stat().st_mtime_ns))
    return frozenset(stamps)


@lru_cache(1)  # the web UI makes a restorer for each file
def index_records(output: Path, stamps: frozenset[tuple[str, int]]) -> Index:  # noqa: ARG001 - part of the key
    index: Index = {}
    for record in sorted(read_records(output), key=lambda one: Path(get_restored(one).target).with_suffix("")):
        index.setdefault((record.source.size, record.source.sample), []).append(record)
    return index


def find_root(item: RestoreItem) -> Path:
    """Return the folder that the item's name is relative to."""
    return item.source.parents[min(len(Path(item.name).parts), len(item.source.parents)) - 1]


def has_other_source(record: ResultRecord, item: RestoreItem) -> bool:
    """Return whether the recorded source is still there, so that the item is its copy and not its new name."""
    restored = get_restored(record)
    former = find_root(item) / (restored.source_path or Path(restored.target).parent / record.source_name)
    return former.is_file() and (former.parent != item.source.parent or not is_same_name(former, item.source))


def is_same_name(first: Path, second: Path) -> bool:
    """Return whether two names are one file, also where the file system ignores case."""
    return first.name.casefold() == second.name.casefold() and first.samefile(second)
