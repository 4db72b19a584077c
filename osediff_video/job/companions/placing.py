"""Compare the companions that a result should have with the disk, and make it agree."""

import os
import shutil
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from functools import cached_property
from pathlib import Path
from typing import Literal

from image_core.errors import OseDiffError, OutputError
from image_core.storage.files import replacing, sha256
from osediff_video.files.folder_index import index_folder
from osediff_video.files.privacy import find_guards
from osediff_video.files.target import add_number, find_result_stem
from osediff_video.job.companions.adapting import Adaptation, Shape, adapt, name_adapted, recall_shape
from osediff_video.job.companions.finding import find_beside, get_stem
from osediff_video.job.companions.owners import Entry, Owners, hash_file
from osediff_video.job.companions.wanted import Companion, Wanted, list_wanted
from osediff_video.job.result_record import Origin, ResultRecord
from osediff_video.media.cut import Cut
from osediff_video.options.video import VideoOptions
from osediff_video.types import Remark, Window

Fate = Literal["stay", "move", "replace"]
"""What becomes of a file. One that nothing replaces is deleted."""


class Companions:
    """Place the companions of one result. Create it before the earlier result or its record changes.

    source: its companions are never touched. finished: the record of a result that stays as it is.
    """

    def __init__(self, target: Path, source: Path | None = None, finished: ResultRecord | None = None) -> None:
        self.target = target
        self.source = source
        self.finished = finished
        self.owners = Owners(target, source, [finished] if finished else None)
        self.extracted: list[Companion] = []
        self.adaptation: Adaptation | None = None
        self.settled: set[Path] = set()  # what lies there stays
        self.notes: list[str] = []
        self.moved: dict[Path, Path] = {}

    def add(self, path: Path, ending: str, content: str = "", stream: int | None = None) -> None:
        """Add a file that the job has written. ending: such as ".rus.srt". content: in words, for a note."""
        name = get_stem(self.target) + ending
        origin = Origin(stream=stream, ending=ending)
        self.extracted.append(Companion(name, sha256(path), lambda: path, origin, content, present=path))

    def follow(
        self, result: Path, cut: Cut, options: VideoOptions, scratch: Path, window: Window | None = None
    ) -> None:
        """Do as `adapt_to` for a new result, under its present name."""
        assert self.source is not None
        rotate = None if options.keep_rotation else options.rotate
        shape = Shape(cut, window, bool(options.crop), rotate)
        self.adapt_to(Adaptation(self.source, result, shape, scratch, options.strict))

    def adapt_to(self, adaptation: Adaptation) -> None:
        """Add the source's companions, after the job's own files. Raises OutputError for a loss with `strict`."""
        self.adaptation = adaptation
        entries = self.owners.entries if self.finished else ()
        known = {entry.origin: entry.digest for entry in entries if entry.origin}
        self.wanted = list_wanted(self.owners, self.extracted, adaptation, known)

    @cached_property
    def wanted(self) -> Wanted:
        """Return the job's own files, unless `adapt_to` has added the source's."""
        return list_wanted(self.owners, self.extracted, None, {})

    def make_way(self, record: ResultRecord, kept: Path, is_replacing: bool) -> list[str]:
        """Remove our outdated companions, move others aside if they must, and return all notes. Raises OSError.

        record: of the result. kept: where the earlier result has moved, or would have. is_replacing: there was one.
        """
        stem = get_stem(self.target)
        has_moved = not self.finished and os.path.lexists(kept)
        earlier = {self.target.with_name(one.name) for one in self.owners.entries if one.name.startswith(f"{stem}.")}
        if is_replacing:
            beside = find_beside(index_folder(self.target.parent), self.target, self.target)
            earlier |= beside.keys() - {self.target.with_name(f"{stem}.json")}  # more often a log than Takeout's
        for path in filter(os.path.lexists, sorted(earlier | self.wanted.files.keys())):
            new = self.wanted.files.get(path)
            if self.owners.is_another_files(path) or (new and new.present == path):
                self.settled.add(path)
                continue
            fate: Fate = "move"
            if not has_moved:
                fate = self._judge_rival(path, new, record) if new else self._judge_leftover(path, record)
            if fate == "move":
                aside = path.with_name(path.name.replace(stem, get_stem(kept), 1))
                self.moved[path] = path.rename(add_number(aside, os.path.lexists))
                self.notes.append(f"the earlier {path.name} is kept as {self.moved[path].name}")
            elif fate == "stay":
                self.settled.add(path)
            elif not new:
                path.unlink()
        return [*self.wanted.notes, *self._describe_places(), *self.notes]

    def add_to(self, record: ResultRecord) -> ResultRecord:
        """Return a record with the companions, except those that are equal to another file's."""
        own = {path.name: one for path, one in self.wanted.files.items() if not self.owners.is_another_files(path)}
        unwanted = sorted(self.settled - self.wanted.files.keys())
        leftovers = {path.name: entry for path in unwanted if (entry := self.owners.find_named(path))}
        recorded: dict[str, Companion | Entry] = {**leftovers, **own}
        hashes = {name: one.digest for name, one in recorded.items()}
        origins = {name: one.origin for name, one in recorded.items() if one.origin}
        namesakes = [name for name, one in own.items() if one.original and one.original.name.lower() == name.lower()]
        namesakes += [name for name, entry in leftovers.items() if name in entry.record.namesakes]
        shape = self.adaptation.shape.to_json() if self.adaptation else record.shape
        return replace(record, companions=hashes, origins=origins, namesakes=namesakes, shape=shape)

    def write(self, result: Path) -> None:
        """Write each companion, as private as the result and its original, whose date it gets. Raises OutputError."""
        for place, companion in self.wanted.files.items():
            if place in self.settled or (path := companion.make()) is None:
                continue
            guards = [result, self.moved.get(place, place)]
            guards += find_guards(companion.original, self.source) if companion.original and self.source else []
            try:
                with replacing(place, guards) as part:
                    shutil.copyfile(path, part)
                    status = (companion.original or path).stat()
                    with suppress(OSError):  # some network drives refuse
                        os.utime(part, ns=(status.st_atime_ns, status.st_mtime_ns))
            except OSError as error:
                raise OutputError(f"{place}: cannot be written ({error.strerror})") from error

    def _judge_rival(self, path: Path, new: Companion, record: ResultRecord) -> Fate:
        """Return the fate of a file that has the name of a wanted one."""
        named = self.owners.find_named(path)
        may_stand_in = self.finished and path.is_file()
        if may_stand_in and named and named.digest == new.digest:
            return "stay"  # edited or not
        ours = self.owners.find_unedited(path)
        if (ours.digest if ours else hash_file(path)) == new.digest:
            return "replace" if ours and not self.finished else "stay"  # a new result may be more private
        if ours and self._can_be_made(path, ours, record):
            return "replace"
        origin = named and named.origin
        is_of_another = origin and replace(origin, stamp=new.origin.stamp) != new.origin
        if ours or is_of_another or not may_stand_in:
            return "move"
        self.notes.append(f"{path.name} was edited or is not ours, so it is not written again")
        return "stay"

    def _judge_leftover(self, path: Path, record: ResultRecord) -> Fate:
        """Return the fate of a file beside the result that is not wanted."""
        ours = self.owners.find_unedited(path)
        if ours and self._can_be_made(path, ours, record):
            return "replace"
        if self.finished:
            return "stay"
        entry = ours or self.owners.find_named(path)
        earlier = entry.record if entry else next(iter(self.owners.records), None)
        if earlier is None or self.adaptation is None or earlier.source.sha256 != record.source.sha256:
            return "move"
        return "stay" if self.adaptation.shape.suits(path, recall_shape(earlier, self.adaptation.source)) else "move"

    def _can_be_made(self, path: Path, ours: Entry, record: ResultRecord) -> bool:
        """Return whether nothing is lost with a file of ours: it is a part of its result, or its original is there."""
        if ours.origin is None:
            is_page = not self.finished and find_result_stem(path) is not None
            return is_page or ours.digest in self._hash_again(path, ours.record)
        if not ours.origin.path:
            return True
        return ours.record.source.sha256 == record.source.sha256 and ours.origin.path in self.wanted.readable

    def _hash_again(self, path: Path, earlier: ResultRecord) -> Iterator[str]:
        """Yield the hashes of what is at hand, for a file whose record does not name its original."""
        yield from (companion.digest for companion in self.wanted.files.values())
        yield from filter(None, (hash_file(one) for one in self.wanted.readable.values() if one.suffix == path.suffix))
        if self.adaptation is None or self.finished:
            return
        for original in self.wanted.readable.values():
            with suppress(OSError, ValueError, OseDiffError):
                shape = recall_shape(earlier, self.adaptation.source)
                if Path(name_adapted(original.name, shape.cut)).suffix != path.suffix:
                    continue
                if made := adapt(original, self.adaptation._replace(result=self.target, shape=shape)):
                    yield sha256(made)

    def _describe_places(self) -> Iterator[str]:
        """Yield a note on each companion that has an unusual name, or that a finished result gets."""
        for place, companion in self.wanted.files.items():
            if self.finished and place not in self.settled:
                yield Remark(f"{place.name} is written")
            elif not self.finished and companion.label and not (companion.original and place.name == companion.name):
                yield f"{companion.label} is in {place.name}"
