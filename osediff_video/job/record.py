"""Store what a job was begun with, and read it."""

from collections.abc import Mapping, Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from image_core.storage.sealed import write_sealed
from osediff_video.job.manifest import Manifest
from osediff_video.media.deinterlace import Deinterlacer
from osediff_video.migrations.jobs import JOB_FORMAT, Migrated, migrate_job
from osediff_video.sources.detected import Detected
from osediff_video.sources.identity import Identity
from osediff_video.types import Crop, Window

MANIFEST = "manifest.json"


@dataclass(frozen=True)
class Record:
    """Hold what a job was begun with. program: the version of osediff-video that began it."""

    source: Identity
    source_name: str
    manifest: Manifest
    program: str
    migration: Migrated


def write_record(folder: Path, source: Identity, source_name: str, manifest: Manifest, program: str) -> None:
    """Write the record of a job. Raises OSError."""
    values = {"format": JOB_FORMAT, "program": program, "source": asdict(source), "source_name": source_name}
    values |= manifest.stored_values()
    values["detected"] = manifest.detected and asdict(manifest.detected)
    write_sealed(folder / MANIFEST, values)


def read_record(folder: Path, sources: Sequence[Path] = (), now: Manifest | None = None) -> Record | None:
    """Return the record of a job in today's form; None if it is missing or damaged. Nothing is written.

    sources, now: of the run that may resume the job; they fill in what its record lacks.
    Raises MediaError, or OutputError for the job of a newer version.
    """
    now = now or Manifest({}, {})
    try:
        migration = migrate_job(folder / MANIFEST, sources, now.settings, now.digests)
        if migration is None:
            return None
        values = migration.values
        detected = values["detected"] and parse_detected(values["detected"])
        manifest = Manifest(values["settings"], values["computation"], tuple(values["usual"]), detected)
        return Record(Identity(**values["source"]), values["source_name"], manifest, values["program"], migration)
    except KeyError, TypeError, ValueError, AttributeError:
        return None


def parse_detected(values: Mapping[str, Any]) -> Detected:
    deinterlacer = values["deinterlacer"] and Deinterlacer(**values["deinterlacer"])
    window = values["window"] and Window(**values["window"] | {"margins": Crop(**values["window"]["margins"])})
    return Detected(**{**values, "deinterlacer": deinterlacer, "window": window})
