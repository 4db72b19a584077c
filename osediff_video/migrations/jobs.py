"""Convert the record, the files and the order of a stored job to today's form."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from image_core.errors import OutputError
from image_core.options.spec import specs_of
from image_core.storage.sealed import read_sealed
from osediff_video.migrations import first_release
from osediff_video.migrations.settings import guess_usual, migrate_manifest
from osediff_video.options.video import VideoOptions
from osediff_video.sources.identity import identify
from osediff_video.types import VideoInfo

JOB_FORMAT = 5

PROGRAMS = {1: "0.1.0", 3: "0.2.0"}
"""The releases that wrote the formats without a version number."""

INTERNAL_AUTO = ("found", "flagged", "begun whole", "begun fields", "begun film", "begun matched")
"""What the orders of releases up to 0.11.0 may hold where the user asked for `--deinterlace auto`."""


@dataclass(frozen=True)
class Migrated:
    """Hold the record of a job in today's form.

    stored: the record as it is on the disk. notes: what the user should know of the differences.
    unrotated: the source, if the finished segments lack its rotation.
    """

    values: dict[str, Any]
    stored: dict[str, Any]
    notes: list[str]
    unrotated: VideoInfo | None


def migrate_job(
    path: Path,
    sources: Sequence[Path],
    asked: Mapping[str, Any],
    digests: Mapping[str, str],
) -> Migrated | None:
    """Read a job's record, and return it in today's form; None if it is missing or damaged. Nothing is written.

    sources: without them, what early releases did not record about them stays unknown.
    asked, digests: as in `migrate_manifest`.
    Raises MediaError, OutputError for the job of a newer version, and KeyError or TypeError for a malformed record.
    """
    stored = read_sealed(path) or first_release.read_manifest(path)
    if stored is None:
        return None
    from osediff_video.migrations.detection import recover_detected
    from osediff_video.migrations.rotation import find_unrotated, rotate_settings

    number = stored["format"]
    if number > JOB_FORMAT:
        raise OutputError(
            f"{path}: was written by another version, osediff-video {stored['program']}; finish the work with that, "
            "or use --restart to start over"
        )
    values: dict[str, Any] = {"computation": {}, "detected": None, "source_name": ""} | stored | {"format": JOB_FORMAT}
    if number == 1:
        is_same = sources and sources[0].exists() and first_release.is_same_source(stored["source"], sources[0])
        values["source"] = asdict(identify(sources)) if is_same else {"stamp": "", "sha256": ""}
    if number < 4:
        values["program"] = PROGRAMS[number]
        values["usual"] = guess_usual(stored["settings"])
    if number == 4:
        values["usual"] = stored["usual"].split(", ")
    unrotated = None
    if number < 5 and sources:
        values["detected"] = recover_detected(stored["settings"], sources[0])
        unrotated = find_unrotated(stored["settings"], sources[0], target=path.parent.with_suffix(""))
    manifest, notes = migrate_manifest(values, asked, digests)
    if unrotated:
        manifest["settings"] = rotate_settings(manifest["settings"], unrotated)
        notes.append("an earlier release began this job with unrotated frames: they were rotated and encoded again")
    return Migrated(values | manifest, stored, notes, unrotated)


def migrate_files(folder: Path, job: Migrated, is_shared: bool) -> bool:
    """Convert the other files of a job, before its new record is written; return whether there were any.

    A call that was interrupted can be repeated. is_shared: other processes may be working on the job.
    Raises OSError, MediaError or OutputError.
    """
    from osediff_video.migrations.rotation import rotate_segments

    is_first_release = job.stored["format"] == 1
    if is_first_release:
        first_release.carry_over(folder)
    if job.unrotated and is_shared:
        raise OutputError(
            f"{folder}: an earlier release began it with unrotated frames; run osediff-video plan again, with the same "
            "options, to rotate them"
        )
    if job.unrotated:
        rotate_segments(folder, job.values["settings"], job.unrotated)
    return is_first_release or job.unrotated is not None


def migrate_order(stored: Mapping[str, Any]) -> dict[str, Any]:
    """Return the order of a planned job in today's form. Raises KeyError or TypeError."""
    options = {spec.name: spec.before for spec in specs_of(VideoOptions)} | stored["options"]
    options = {name: value for name, value in options.items() if name in VideoOptions.__dataclass_fields__}
    if options["deinterlace"] in INTERNAL_AUTO:
        options["deinterlace"] = "auto"
    if options["deinterlace"] == "matched":
        options["deinterlace"] = "film"
    return {**stored, "options": options}
