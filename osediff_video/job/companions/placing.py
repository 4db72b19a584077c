"""Place companions beside a result, and decide what becomes of those that are there."""

import os
import shutil
import tempfile
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import replace
from itertools import chain, count
from pathlib import Path
from typing import NamedTuple

from image_core.errors import MediaError, OseDiffError, OutputError, ReadError
from image_core.storage.files import replacing, sha256
from osediff_video.files.folder_index import index_folder
from osediff_video.files.privacy import find_guards
from osediff_video.files.target import add_number, check_name, fold_name
from osediff_video.job.companions.adapting import adapt, name_adapted
from osediff_video.job.companions.finding import find_beside, find_companions, get_stem, list_sharing
from osediff_video.job.result_record import ResultRecord
from osediff_video.job.result_store import find_record, list_records
from osediff_video.media.cut import Cut
from osediff_video.options.video import VideoOptions


class Companion(NamedTuple):
    """Hold a file that waits for its place. original: the source's companion that it is made of."""

    path: Path
    digest: str
    original: Path | None = None


class Companions:
    """Collect the companions of one result. Create it before the earlier result or its record changes.

    source: its companions are never touched. records: of the result; None looks for them.
    """

    def __init__(self, target: Path, source: Path | None = None, records: Iterable[ResultRecord] | None = None) -> None:
        self.target = target
        self.source = source
        self.waiting: dict[Path, Companion] = {}
        self.moved: dict[Path, Path] = {}
        self.notes: list[str] = []
        self.recorded: set[tuple[str, str]] = set()
        self.own_names: set[str] = set()
        with suppress(OSError, MediaError):  # a folder without frames
            for record in records or list_records(target):
                self.recorded |= record.companions.items()
                self.own_names |= record.companions.keys() - record.namesakes
        self.of_source = self._find(source) if source and source.is_file() else {}

    def follow(self, result: Path, cut: Cut, options: VideoOptions, scratch: Path) -> None:
        """Add the source's companions. result: under its present name. Raises OutputError for a loss with `strict`."""
        adapted: list[tuple[Companion, str]] = []
        for original, name in self.of_source.items():
            assert self.source is not None
            try:
                check_name(Path(name))
                if path := adapt(original, self.source, result, cut, options, scratch):
                    adapted.append((Companion(path, sha256(path), original), name_adapted(name, cut)))
            except ReadError:
                raise
            except (PermissionError, FileNotFoundError, ValueError, OseDiffError) as error:
                note = f"{original.name} is left out ({getattr(error, 'strerror', None) or error})"
                if options.strict:
                    raise OutputError(f"{self.target}: with --strict nothing may be lost, but {note}") from error
                self.notes.append(note)
        taken = {name_pair(name) for one, name in adapted if self._is_taken(self.target.with_name(name), one)}
        for companion, name in adapted:
            place = self._assign(companion, name, name_pair(name) in taken)
            if place.name != name and companion.original:
                self.notes.append(f"{companion.original.name} is in {place.name}")

    def add(self, path: Path, ending: str, content: str = "") -> None:
        """Add a file that the job has written. ending: such as ".rus.srt". content: in words, for a note."""
        companion = Companion(path, sha256(path))
        name = get_stem(self.target) + ending
        place = self._assign(companion, name, self._is_taken(self.target.with_name(name), companion))
        self.notes += [f"{content} is in {place.name}"] if content else []

    def make_way(self, kept: Path, is_replacing: bool) -> list[str]:
        """Remove our outdated companions, move others aside, and return all notes. Raises OSError.

        kept: where the earlier result has moved, or would have. is_replacing: there was one.
        """
        stem = get_stem(self.target)
        has_moved = os.path.lexists(kept)
        earlier = {self.target.with_name(name) for name, _ in self.recorded if name.startswith(f"{stem}.")}
        if is_replacing:  # a plain NAME.json is more often a log than Takeout's
            earlier |= find_beside(index_folder(self.target.parent), self.target, self.target).keys() - {
                self.target.with_name(f"{stem}.json")
            }
        for path in filter(os.path.lexists, sorted(earlier | set(self.waiting))):
            new = self.waiting.get(path)
            if self._is_another_files(path) or (new and new.path == path):
                continue
            if not has_moved and self._is_ours(path):
                if not new:
                    path.unlink()
            elif has_moved or (hash_file(path) != new.digest if new else is_replacing):
                aside = path.with_name(path.name.replace(stem, get_stem(kept), 1))
                self.moved[path] = path.rename(add_number(aside, os.path.lexists))
                self.notes.append(f"the earlier {path.name} is kept as {self.moved[path].name}")
        return self.notes

    def add_to(self, record: ResultRecord) -> ResultRecord:
        """Return a record with the companions, except those that are equal to another file's."""
        own = {path.name: one for path, one in self.waiting.items() if not self._is_another_files(path)}
        hashes = {name: one.digest for name, one in own.items()}
        namesakes = [name for name, one in own.items() if one.original and one.original.name.lower() == name.lower()]
        return replace(record, companions=record.companions | hashes, namesakes=[*record.namesakes, *namesakes])

    def write(self, result: Path) -> None:
        """Write each companion, as private as the result and its original, whose date it gets. Raises OutputError."""
        for place, (path, _, original) in self.waiting.items():
            if os.path.lexists(place) and (not self._is_ours(place) or self._is_another_files(place)):
                continue
            guards = [result, self.moved.get(place, place)]
            guards += find_guards(original, self.source) if original and self.source else []
            try:
                with replacing(place, guards) as part:
                    shutil.copyfile(path, part)
                    status = (original or path).stat()
                    with suppress(OSError):  # some network drives refuse
                        os.utime(part, ns=(status.st_atime_ns, status.st_mtime_ns))
            except OSError as error:
                raise OutputError(f"{place}: cannot be written ({error.strerror})") from error

    def is_settled(self, original: Path, place: Path) -> bool:
        """Return whether a place has a file that stays: not ours, or with the date that it got from its original."""
        if not place.is_file():
            return os.path.lexists(place)
        return place.stat().st_mtime_ns == original.stat().st_mtime_ns or not self._is_ours(place)

    def _find(self, source: Path) -> dict[Path, str]:
        found = find_companions(source, self.target)
        written = {self.target.parent.resolve() / name for name in self.own_names}
        return {path: name for path, name in found.items() if path.parent.resolve() / path.name not in written}

    def _assign(self, companion: Companion, name: str, needs_full_name: bool) -> Path:
        """Give a companion the first free name. Players expect the language last, so a number comes before it."""
        stem = get_stem(self.target)
        ending = name.removeprefix(stem)
        first = self.target.name + ending if needs_full_name else name
        places = map(self.target.with_name, chain([first], (f"{stem}.{number}{ending}" for number in count(2))))
        used = set(map(fold_name, self.waiting))
        place = next(one for one in places if fold_name(one) not in used and not self._is_taken(one, companion))
        self.waiting[place] = companion
        return place

    def _is_taken(self, place: Path, companion: Companion) -> bool:
        return self._is_another_files(place) and hash_file(place) != companion.digest

    def _is_another_files(self, path: Path) -> bool:
        if not path.is_file():
            return False
        is_of_source = any(one.is_file() and path.samefile(one) for one in self.of_source)
        if is_of_source or not (sharing := list_sharing(path, self.target)):
            return is_of_source
        may_be_original = path.name not in self.own_names and not all(map(find_record, sharing))
        return may_be_original or not self._is_ours(path)

    def _is_ours(self, path: Path) -> bool:
        return bool(self.recorded) and hash_file(path) in {digest for _, digest in self.recorded}


def add_missing(record: ResultRecord, source: Path, target: Path, options: VideoOptions) -> ResultRecord:
    """Give a finished result the source's new and changed companions, and return its record. Raises as `write`."""
    cut = Cut(options.start_s or None, options.end_s, slowdown=options.slowdown)
    companions = Companions(target, source, [record])
    for original, name in list(companions.of_source.items()):
        if companions.is_settled(original, target.with_name(name_adapted(name, cut))):
            del companions.of_source[original]
    if companions.of_source:
        with tempfile.TemporaryDirectory() as scratch:
            companions.follow(target, cut, replace(options, strict=False), Path(scratch))
            companions.write(target)
    return companions.add_to(record)


def name_pair(name: str) -> str:
    """Return the same for the two files of VobSub, whose names must stay alike."""
    return name.lower().removesuffix(".sub").removesuffix(".idx")


def hash_file(path: Path) -> str | None:
    with suppress(OSError):
        return sha256(path) if path.is_file() else None
    return None
