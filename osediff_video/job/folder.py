"""Keep the finished part of an unfinished result in a folder beside the target."""

import os
import re
import shutil
from collections.abc import Collection, Iterable, Iterator, Sequence
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from dataclasses import replace
from importlib.metadata import version
from pathlib import Path
from types import TracebackType
from typing import Self

from image_core.errors import MediaError, OseDiffError, OtherJobError, OutputError
from image_core.options.arguments import check_arguments
from image_core.reporting.activity import doing
from osediff_video.files.suffixes import job_folder
from osediff_video.job.first_pass import FirstPass, read_first_pass, remove_first_pass
from osediff_video.job.locks import LOCK, Hold, RangeOfJob, WholeJob
from osediff_video.job.manifest import Manifest
from osediff_video.job.ownership import OUR_NAME, claim_folder, remove_folder
from osediff_video.job.record import MANIFEST, Record, read_record, write_record
from osediff_video.job.replaced_frames import forget_damaged_frame, has_same_start, record_damaged_frame
from osediff_video.media.writing.segment import Segment, load_segment, load_segments
from osediff_video.migrations.jobs import migrate_files
from osediff_video.sources.frame_list import DamagedFrameError
from osediff_video.sources.identity import Identity, identify, identify_beside, is_unchanged, stamp_of


@check_arguments
def unfinished_frames(target: str | os.PathLike[str]) -> int | None:
    """Return how many frames of an unfinished result are safely on the disk; None where no work is kept.

    target: path of the result, a video or a folder.
    """
    folder = job_folder(Path(target))
    if not (folder / MANIFEST).is_file():
        return None
    return sum(len(segment.order) for segment in load_segments(folder))


@check_arguments
def discard_unfinished(target: str | os.PathLike[str]) -> None:
    """Remove the unfinished work of a result, if there is any.

    target: path of the result, which is not touched itself.

    Raises OutputError while another run works on it, and for a folder that holds other files.
    """
    if not job_folder(Path(target)).is_dir():
        return
    with Job(Path(target), (), Manifest({}, {}), restart=True) as job:
        job.remove()


def group_consecutive(indices: Iterable[int]) -> list[range]:
    """Return rising numbers as ranges without gaps."""
    runs: list[range] = []
    for index in indices:
        if runs and runs[-1].stop == index:
            runs[-1] = range(runs[-1].start, index + 1)
        else:
            runs.append(range(index, index + 1))
    return runs


class Job:
    """Hold the job's folder while it is in use, as a context. Raises OutputError when it is not available.

    sources: everything the result is made from. manifest: with what; None takes that of the job.
    indices: of the segments to make here, in a job that was planned before; other processes may make others.
    mixed: what computes may differ from what the job began with. guards: of a new folder, as in `restrict`.
    first_pass: what was found by reading the source once; None where nobody planned the job.
    segments: what was finished before, whole as it was written; only those of `indices`. Everything else
    is of an interrupted segment and is made again. Without a manifest nothing counts as finished.
    notes: what was upgraded since the job began. of_preset: the settings that are left to its preset.
    """

    def __init__(
        self,
        target: Path,
        sources: Sequence[Path],
        manifest: Manifest | None,
        *,
        restart: bool = False,
        indices: range | None = None,
        mixed: bool = False,
        guards: Sequence[Path] = (),
    ) -> None:
        self.folder, self.sources = job_folder(target), sources
        self.indices, self.restart, self.mixed = indices, restart, mixed
        self.guards = guards
        self.lock: Hold = WholeJob(self.folder) if indices is None else RangeOfJob(self.folder, indices)
        self.segments: list[Segment] = []
        self.first_pass: FirstPass | None = None
        self.notes: list[str] = []
        self.of_preset: set[str] = set()
        self.is_of_earlier_release = False
        self.identity: Future[Identity]
        self.manifest: Manifest
        self._wanted, self._removed = manifest, False
        self._unchecked: list[int] = []
        self._checked_stamp = ""

    def __enter__(self) -> Self:
        if self._is_of_others and not (self.folder / MANIFEST).is_file():
            raise self._unplanned()
        try:
            claim_folder(self.folder, self.guards)
            self.lock.acquire()
        except OSError as error:
            raise OutputError(f"{self.folder}: the folder for unfinished work cannot be created ({error})") from error
        try:
            with self._writing():
                self._resume()
        except BaseException:
            self.lock.release()
            raise
        return self

    def leave(self) -> None:
        """Let others have the job before this context ends."""
        self.lock.release()

    @contextmanager
    def _writing(self) -> Iterator[None]:
        try:
            yield
        except OSError as error:
            raise OutputError(f"{self.folder}: cannot be written ({error})") from error

    def _unplanned(self) -> OutputError:
        return OutputError(
            f"{self.folder}: holds no plan of this result; run osediff-video plan first, with the same options"
        )

    @property
    def _is_of_others(self) -> bool:
        """Return whether the job must have been planned by another process."""
        return self.indices is not None or self._wanted is None

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        if kind is not None and not (self.segments or self.first_pass or self._is_of_others or self._removed):
            with suppress(OutputError):  # what went wrong first is what the user must read
                self.remove()
        elif isinstance(error, DamagedFrameError):
            with suppress(OSError, OseDiffError):
                record_damaged_frame(self.folder, self.sources, self.identity.result(), error.path)
        self.lock.release()

    def _resume(self) -> None:
        record = None if self.restart else self._read_record()
        if record is not None and self._is_outdated(record):
            self.notes.append("the source has changed: the segments of its earlier version are discarded")
            record = None
        if record is not None:
            self._open_record(record)
        else:
            assert self._wanted is not None
            self._clear()
            self.manifest = self._wanted
            self.identity = identify_beside(self.sources)
        self._remove_unfinished()

    def _read_record(self) -> Record | None:
        if not (self.folder / MANIFEST).exists():
            return None
        record = read_record(self.folder, self.sources, self._wanted)
        if record is None:
            raise OtherJobError(f"{self.folder / MANIFEST}: is damaged; use --restart to start over")
        return record

    def _is_outdated(self, record: Record) -> bool:
        """Return whether the job's source file has changed. Another file is more likely a mistake, and is refused."""
        if self._is_of_others or record.source_name != self.sources[0].name or not self.sources[0].is_file():
            return False
        return not is_unchanged(self.sources, record.source)

    def _open_record(self, record: Record) -> None:
        """Take over the stored job. It is rewritten only after every check, so that a refused one stays as it is."""
        stored = record.manifest
        wanted = self._wanted or stored
        if self.indices is None:
            record = replace(record, manifest=stored.with_bitrate_of(wanted))
        is_repaired = has_same_start(self.folder, self.sources) and not is_unchanged(self.sources, record.source)
        if is_repaired:
            record = replace(record, source=identify(self.sources))
        self.is_of_earlier_release = record.program != version("osediff-video")
        self._check_settings(record, wanted)
        self.manifest = record.manifest.completed(wanted)
        self.of_preset = record.manifest.left_to_preset(wanted)
        self.identity = Future()
        self.identity.set_result(record.source)
        self.first_pass = read_first_pass(self.folder)
        if self.first_pass is None and self._is_of_others:
            raise self._unplanned()
        self.segments = self._load()
        if self._wanted is None and self.gaps():
            return  # `assemble` refuses it
        if migrate_files(self.folder, record.migration, is_shared=self.indices is not None):
            self.segments = self._load()
        is_migrated = record.migration.values != record.migration.stored
        # `assemble` reads the bitrate from there
        if is_migrated or record.manifest is not stored or is_repaired:
            write_record(self.folder, record.source, record.source_name, self.manifest, record.program)

    def _check_settings(self, record: Record, wanted: Manifest) -> None:
        """Refuse to go on with what would make other frames, or from another source. Raises OutputError."""
        # segments that several processes make at once are to be the same whoever makes them; after an upgrade of this
        # program they cannot be
        is_upgraded = self.is_of_earlier_release or record.manifest.has_older_kernel(wanted)
        changes = record.manifest.changes(wanted, self.mixed, upgraded=self.indices is None or is_upgraded)
        if not is_unchanged(self.sources, record.source):
            changes.insert(0, "the input file changed")
        if not changes:
            self.notes += record.migration.notes + ([] if self.mixed else record.manifest.upgrades(wanted))
            if is_upgraded:
                self.notes.append(
                    f"osediff-video {record.program} began this job: its frames are kept, the rest may look different"
                )
            return
        remedy = "Run the first command again to finish it"
        if record.manifest.is_of_another_release(wanted):
            remedy = f"It was started by osediff-video {record.program}: finish it with that version"
        elif self.indices is not None and not record.manifest.changes(wanted, mixed=True):
            remedy = "Add --allow-mixed to accept other rounding, or leave out --segments"
        raise OtherJobError(
            f"{self.folder}: holds unfinished work with other settings: {'; '.join(changes)}. {remedy}, or use "
            "--restart to start over"
        )

    def _load(self) -> list[Segment]:
        """Return the finished segments that are made here."""
        if self.first_pass is None:
            with doing("checking the segments"):
                return load_segments(self.folder)
        segments = (load_segment(self.folder, index) for index in self._range(self.first_pass))
        return [one for one in segments if one is not None and len(one.order) >= self.first_pass.length(one.index)]

    def _range(self, first_pass: FirstPass) -> range:
        """Return the numbers of the segments that are made here. Raises OutputError for some that there are not."""
        if self.indices is None:
            return range(first_pass.count)
        if self.indices[-1] >= first_pass.count:
            raise OutputError(
                f"{self.folder}: has segments 0-{first_pass.count - 1}, got {self.indices[0]}-{self.indices[-1]}"
            )
        return self.indices

    def count_source_frames(self) -> int | None:
        """Return the frames of the segments that are made here; None before the source was surveyed."""
        return sum(map(self.first_pass.length, self._range(self.first_pass))) if self.first_pass else None

    def gaps(self) -> list[tuple[int, int | None]]:
        """Return the segments to make, as numbers of the first and of the one after the last.

        None is the end of a video that nobody has read yet.
        """
        here = {segment.index for segment in self.segments}
        known = self._range(self.first_pass) if self.first_pass else range(max(here, default=-1) + 1)
        runs = group_consecutive(index for index in known if index not in here)
        return [*((run.start, run.stop) for run in runs), *([] if self.first_pass else [(len(known), None)])]

    def add(self, segment: Segment) -> None:
        """Count a segment that is safely on the disk among the finished ones. Raises OutputError or MediaError."""
        self.begin()
        self.segments.append(segment)
        self.segments.sort(key=lambda one: one.index)
        self._unchecked.append(segment.index)
        if all(map(Path.is_file, self.sources)):  # to list an image sequence each time would take too long
            self.check_sources()

    def begin(self) -> None:
        """Record what the job is of before its first finished segment. Raises OutputError or MediaError."""
        with self._writing():
            forget_damaged_frame(self.folder)
            if not (self.folder / MANIFEST).exists():
                program = version("osediff-video")
                write_record(self.folder, self.identity.result(), self.sources[0].name, self.manifest, program)

    def check_sources(self) -> None:
        """Discard the segments since the last check if the sources have changed, and raise MediaError then."""
        stamp = stamp_of(self.sources)
        try:
            if stamp != self._checked_stamp and not is_unchanged(self.sources, self.identity.result()):
                raise MediaError(f"{self.sources[0]}: changed during the work; run again when it is complete")
        except MediaError:
            self.drop(self._unchecked)
            raise
        self._checked_stamp = stamp
        self._unchecked.clear()

    def drop_damaged(self) -> int | None:
        """Drop the finished segments that are damaged; return the first one's number, or None."""
        sound = self._load()
        lost = sorted({segment.index for segment in self.segments} - {segment.index for segment in sound})
        if not lost:
            return None
        self.drop(lost)
        return lost[0]

    def drop(self, indices: Collection[int]) -> None:
        """Remove finished segments, so that they are encoded again. Raises OutputError."""
        self.segments = [segment for segment in self.segments if segment.index not in indices]
        with self._writing():
            self._remove_unfinished()

    def drop_first_pass(self) -> None:
        """Remove the first pass, so that the job is planned again. Raises OutputError."""
        self.first_pass = None
        with self._writing():
            remove_first_pass(self.folder)

    def _remove_unfinished(self) -> None:
        """Remove files of segments that are not finished, but for those that others may be at work on."""
        here = {segment.index for segment in self.segments}
        for path in self.folder.iterdir():
            index = int(match[1]) if (match := re.match(r"(\d{5,})\.", path.name)) else None
            if index is not None and index not in here and (self.indices is None or index in self.indices):
                path.unlink(missing_ok=True)

    def _clear(self) -> None:
        """Remove everything a job wrote but the lock; the manifest first, without which nothing counts."""
        try:
            (self.folder / MANIFEST).unlink(missing_ok=True)
            for path in self.folder.iterdir():
                if path.name != LOCK and OUR_NAME.fullmatch(path.name):
                    shutil.rmtree(path) if path.is_dir() else path.unlink()
        except OSError as error:
            raise OutputError(f"{self.folder}: unfinished work cannot be removed ({error})") from error

    def remove(self) -> None:
        """Remove the folder and all that the job wrote: the result is in place, or nothing was finished."""
        self._clear()
        self._removed = True
        self.lock.release()
        with suppress(OSError):  # an empty folder harms nothing
            (self.folder / LOCK).unlink(missing_ok=True)
            remove_folder(self.folder)
