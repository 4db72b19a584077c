"""Give a verified result its name, and decide what becomes of a file that has this name."""

import os
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Literal

from image_core.errors import MediaError, OseDiffError, OutputError
from image_core.storage.parts import remove_leftovers
from osediff_video.files.placing import put_in_place
from osediff_video.files.suffixes import is_photo, job_folder, split_pattern
from osediff_video.files.target import IN_USE, TargetExistsError, check_replaceable, list_content, name_edited
from osediff_video.job.companions.placing import Companions
from osediff_video.job.companions.repeat import update_companions
from osediff_video.job.content import describe_result
from osediff_video.job.folder import discard_unfinished
from osediff_video.job.record import MANIFEST, read_record
from osediff_video.job.result_record import ResultRecord
from osediff_video.job.result_store import find_record, list_records, store_for_user, store_in_output
from osediff_video.media.file_tags import find_made
from osediff_video.planning.order import Order
from osediff_video.sources.identity import files_of, stamp_of

if TYPE_CHECKING:
    from osediff_video.images.image_file import ImageFile

Origin = Literal["empty", "result", "edited", "unproven", "foreign"]

KEPT = {
    "result": "the earlier result, which may hold other video,",
    "edited": "the edited result",
    "unproven": "the earlier result, which may have been edited,",
    "foreign": "the earlier file, which is no known result,",
}

CompleteRecord = Callable[[ResultRecord, Path, Sequence[str]], ResultRecord]
"""Add to a record before it is stored. It also gets the result, under its temporary name, and the notes on it."""


def recognise(target: Path, exact: bool = True) -> Origin:
    """Return what stands at a target. exact: as in `Content.matches`. Raises MediaError or OSError."""
    if not (list_content(target) if target.is_dir() else target.stat().st_size):
        return "empty"
    if record := find_record(target, exact=exact):
        return "result" if record.result.sha256 else "unproven"
    with suppress(MediaError):  # a folder without frames
        if any(list_records(target)):
            return "edited"
    return "unproven" if has_provenance_tag(target) else "foreign"  # editors keep the tag


def has_provenance_tag(path: Path) -> bool:
    """Return whether a file says that this program made it."""
    from osediff_video.sources.frame_headers import read_header

    if is_photo(path) and read_header(path).is_result:
        return True
    with suppress(MediaError):
        return path.is_file() and find_made(path) is not None
    return False


def is_made(video: Path) -> bool:
    """Return whether this program made a video, which may have been edited since."""
    return has_provenance_tag(video) or find_record(video) is not None


def copy_date(source: Path, part: Path) -> list[str]:
    """Give a result the modification time of its source, of an image sequence its first frame's; return what failed."""
    try:
        status = files_of([source])[0].stat()
        for path in (*(part.iterdir() if part.is_dir() else ()), part):
            os.utime(path, ns=(status.st_atime_ns, status.st_mtime_ns))
    except IndexError:
        return ["--keep-date: without effect, a pipe has no date"]
    except OSError as error:
        return [f"--keep-date: the date could not be set ({error.strerror})"]
    return []


def place_image(target: Path, image: "ImageFile", overwrite: bool, guards: Sequence[Path]) -> list[str]:
    """Do as `place_result` for an image that never counts as finished, such as a comparison. Raises OutputError."""
    from osediff_video.images.image_file import writing_beside

    with writing_beside(target, image, guards) as part:
        return place_result(part, target, ResultRecord(), overwrite=overwrite)


def place_result(
    part: Path,
    target: Path,
    record: ResultRecord,
    *,
    overwrite: bool,
    notes: Sequence[str] = (),
    complete: CompleteRecord | None = None,
    names: str | None = None,
    kept_names: Collection[str] = (),
    companions: Companions | None = None,
) -> list[str]:
    """Record a result and rename it to `target`. Return notes on its companions and on what was moved aside.

    The record and the companions come first, so that no kill leaves a result without them.
    names, kept_names: as in `check_target`. Raises OSError, MediaError or OutputError; `part` then stays.
    """
    companions = companions or Companions(target)
    record = replace(record, result=describe_result(part))
    kept = name_edited(target)
    is_replacing = overwrite and target.exists() and not target.is_symlink()
    added = make_way(target, record, kept) if is_replacing else []
    check_replaceable(target, overwrite, names, kept_names)
    added += companions.make_way(record, kept, is_replacing)
    record = companions.add_to(record)
    if complete:
        record = complete(record, part, [*notes, *added])
    if record.restored:
        store_in_output(record, target, part)
    store_for_user(record, target, part)
    companions.write(part)
    put_in_place(part, target, overwrite, names, kept_names)
    remove_leftovers(target)
    return added


def make_way(target: Path, new: ResultRecord, kept: Path) -> list[str]:
    """Rename a file to `kept` unless a new result may replace it. Raises OSError, MediaError or OutputError."""
    origin = recognise(target)
    if origin == "empty":
        return []
    if origin != "edited" and (old := find_record(target)):
        has_same_source = bool(new.source.size) and old.source.sha256 == new.source.sha256  # a pipe has no size
        if new.faults.is_serious and not (old.faults.is_serious or has_same_source):
            raise OutputError(
                f"{target}: is a whole result, and is not replaced by that of a damaged source ({new.faults}); repair "
                "the source, or move that file away"
            )
        if origin == "result" and (has_same_source or not may_hold_more(old, new)):
            return []
    try:
        target.rename(kept)
    except OSError as error:
        if isinstance(error, PermissionError) and os.name == "nt":
            raise OutputError(f"{target}: {IN_USE}") from error
        raise OutputError(f"{target}: may hold edits, and cannot be moved aside ({error.strerror})") from error
    return [f"{KEPT[origin]} is kept as {kept.name}"]


def may_hold_more(old: ResultRecord, new: ResultRecord) -> bool:
    """Return whether the result of another copy of a source may hold video that the new result lacks."""
    may_be_other_recording = bool(old.faults) and not old.source.blocks and old.source.sample != new.source.sample
    return may_be_other_recording or (new.faults.is_partial and new.frames < old.frames)


def is_finished(
    earlier: ResultRecord, sources: Sequence[Path], target: Path, has_settings: bool, has_user_code: bool
) -> bool:
    """Return whether an earlier result is the job's, or else outdated. The arguments are as in `ResultRecord.compare`.

    Raises TargetExistsError for the result of another job.
    """
    verdict = earlier.compare(sources, has_settings, has_user_code)
    if verdict in ("other source", "other settings"):
        raise TargetExistsError(f"{target}: already exists, made of another source or with other settings")
    return verdict == "finished"


def confirm_result(record: ResultRecord, order: Order) -> tuple[str, ...]:
    """Update the companions of a finished result, store new dates, and remove what a kill has left.

    Returns all notes on the result. Raises OseDiffError or OSError if a companion cannot be written.
    """
    sources = [order.source]
    target = split_pattern(order.target)[0]
    confirmed = record
    notes: list[str] = []
    if order.copies_companions:
        confirmed, notes = update_companions(record, order.source, target, order.options)
    with suppress(OSError, OseDiffError):  # the result counts without, as on a read-only disk
        if (stamp := stamp_of(sources)) != record.source.stamp:
            confirmed = replace(confirmed, source=replace(record.source.with_date_of(sources), stamp=stamp))
        if record.result.sha256 and record.result.modified_ns != target.stat().st_mtime_ns:
            confirmed = replace(confirmed, result=record.result.with_date_of([target]))
        if confirmed != record and record.restored:
            store_in_output(confirmed, target)
        elif confirmed != record:
            store_for_user(confirmed, target, target)
    remove_remains(record, target)
    return (*record.notes, *notes)


def remove_remains(record: ResultRecord, target: Path) -> None:
    """Remove what a kill has left of a finished result's job, as far as that is possible."""
    remove_leftovers(target)
    with suppress(OSError, OseDiffError):
        if isinstance(record.settings, dict) and holds_job_of(job_folder(target), record):
            discard_unfinished(target)


def holds_job_of(folder: Path, record: ResultRecord) -> bool:
    """Return whether a job's folder is left over from a result, and not the start of one that will replace it."""
    if not (folder / MANIFEST).exists():
        return folder.is_dir()
    job = read_record(folder)
    has_source = job is not None and job.source.sha256 == record.source.sha256
    return job is not None and has_source and job.manifest.stored_values() == record.settings
