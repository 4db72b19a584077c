"""Store what a job was begun with, and read what this and earlier releases stored."""

from collections.abc import Sequence
from dataclasses import asdict, dataclass
from importlib.metadata import version
from pathlib import Path

from image_core.errors import OutputError
from image_core.storage.sealed import read_sealed, write_sealed
from osediff_video.job.identity import Identity, files_of, identify
from osediff_video.job.manifest import ASKED, DEFAULTS, Manifest
from osediff_video.migrations.first_release import is_same_source, read_manifest
from osediff_video.migrations.settings import PROGRAMS, guess_defaulted

JOB_FORMAT = 4


@dataclass(frozen=True)
class Record:
    """Hold what a job was begun with. program: the version of osediff-video that began it."""

    source: Identity
    manifest: Manifest
    program: str
    format: int = JOB_FORMAT


def write_record(path: Path, source: Identity, manifest: Manifest) -> None:
    """Write the record of a job. Raises OSError."""
    values = {"settings": manifest.settings, "computation": manifest.computation, "usual": ", ".join(manifest.usual)}
    write_sealed(path, {"format": JOB_FORMAT, "program": version("osediff-video"), "source": asdict(source), **values})


def read_record(path: Path, sources: Sequence[Path]) -> Record | None:
    """Return the record of a job; None for a file that is missing or damaged.

    sources: of the job, which 0.1.0 recognised by other marks. Raises OutputError for the job of a newer version.
    """
    values = read_sealed(path) or read_manifest(path)
    if values is None:
        return None
    try:
        number, settings = values["format"], values["settings"]
        if number > JOB_FORMAT:
            raise OutputError(
                f"{path}: was written by another version, osediff-video {values['program']}; finish the work with "
                "that, or use --restart to start over"
            )
        known = values["source"]
        if number == 1:
            source = identify(sources) if is_same_source(known, sources[0], files_of(sources[:1])) else Identity("", "")
        else:
            source = Identity(**known)
        usual = tuple(values["usual"].split(", ")) if number > 3 else (*guess_defaulted(settings, DEFAULTS), *ASKED)
        program = values["program"] if number > 3 else PROGRAMS[number]
        return Record(source, Manifest(settings, values.get("computation", {}), usual), program, number)
    except (KeyError, TypeError, ValueError, AttributeError):
        return None
